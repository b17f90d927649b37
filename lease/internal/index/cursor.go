package index

// cursor iterates over the ready proxies of a lane in order, without changing the heap. The lane must not change meanwhile.
type cursor[P Proxy[P]] struct {
	lane   *Lane[P]
	places []int // a heap of the positions whose parents were visited; the next one is among them
	last   int   // the position visited last, whose children are not in places yet; or -1
}

// begin starts at the first proxy of a lane.
func (c *cursor[P]) begin(l *Lane[P]) {
	c.lane, c.last = l, -1
	c.places = append(c.places[:0], 0)[:min(1, len(l.ready))]
}

// next returns the next proxy, or nil.
func (c *cursor[P]) next() *Node[P] {
	if c.last >= 0 {
		c.pushChildren(c.last)
	}
	if len(c.places) == 0 {
		return nil
	}
	c.last = c.pop()
	return c.lane.node(c.lane.ready[c.last])
}

func (c *cursor[P]) pushChildren(at int) {
	for child := 4*at + 1; child <= 4*at+4 && child < len(c.lane.ready); child++ {
		c.places = append(c.places, child)
		i := len(c.places) - 1
		for ; i > 0 && c.before(child, c.places[(i-1)/2]); i = (i - 1) / 2 {
			c.places[i] = c.places[(i-1)/2]
		}
		c.places[i] = child
	}
}

// pop removes and returns the first position in order.
func (c *cursor[P]) pop() int {
	first := c.places[0]
	last := len(c.places) - 1
	moved := c.places[last]
	c.places = c.places[:last]
	i := 0
	for child := 1; child < last; child = 2*i + 1 {
		if child+1 < last && c.before(c.places[child+1], c.places[child]) {
			child++
		}
		if !c.before(c.places[child], moved) {
			break
		}
		c.places[i] = c.places[child]
		i = child
	}
	if last > 0 {
		c.places[i] = moved
	}
	return first
}

func (c *cursor[P]) before(i, j int) bool { return c.lane.before(c.lane.ready[i], c.lane.ready[j]) }
