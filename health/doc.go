// Package health probes proxies through themselves and keeps a verdict on each.
//
//	engine, err := health.New(health.Config{Prober: health.HTTPProber{}})
//	if err != nil {
//		return err
//	}
//	go func() { stopped <- engine.Run(ctx) }()
//	err = engine.Set(health.Target{Key: "one", Incarnation: "1", Host: "192.0.2.1", Port: 3128})
//	if err != nil {
//		return err
//	}
//	snapshot, _ := engine.Snapshot(<-engine.Events(), "1")
//	log.Print(snapshot.Verdict)
//
// The caller adds each proxy to an [Engine] with [Engine.Set] and removes it with [Engine.Remove]. [Engine.Run] probes each
// [Target] once per interval, derives a [Verdict], and sends the target's key on [Engine.Events] when its state changes. The
// receiver reads the state with [Engine.Snapshot]. The engine keeps everything in memory.
//
// The configured [Prober] makes the probes. [HTTPProber] requests a URL through the proxy and names the [Party] that failed.
//
// # Suspect URLs
//
// A URL is suspect while three or more targets have it, and at least half of them got the same unexpected status from it in
// their last probe, over verified TLS. These answers do not count as failures, and make a target without a verdict Healthy.
// See [Snapshot.Suspect].
package health
