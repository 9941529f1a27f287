package node

import "klamm/internal/coord/etcdmember"

// PrepareProcess makes the changes to the whole process that brokers need. Call it first in main. It is not an init
// function, because the tests of other programs link this package through klammtest.
func PrepareProcess() { etcdmember.BypassProxies() }
