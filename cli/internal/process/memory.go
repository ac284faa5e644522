package process

// heapFloor is the size of an allocation that is never touched, so it uses no physical
// memory. The garbage collector counts it as live heap. Without it, the few MB that
// requests need would trigger several collections a second under load, at 5 % of the
// CPU. Larger heaps, such as during an attack, are collected as usual.
const heapFloor = 8 << 20

// reserveHeap returns an allocation to keep alive while requests are served.
func reserveHeap() []byte { return make([]byte, heapFloor) }
