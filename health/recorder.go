package health

// Recorder receives the result of every probe, while events report only changes. The engine calls it with its lock
// held, so that no call of Probed for a key follows Forgotten: the methods must return at once and must not call the
// engine. They are called from several goroutines, one at a time.
type Recorder interface {
	// Probed is called once for each probe with the result of its last URL, also if that URL is suspect. It is not
	// called for removed or replaced targets, nor for PartyLocal.
	Probed(key string, r Result)
	// Forgotten is called when a key is removed, so that the recorder can delete its data.
	Forgotten(key string)
}
