package node

// Tests with real brokers are in package node_test, because testbroker imports node. These are the private parts that
// they need.

// StopReserve is the part of a stop's time that remains for draining requests and closing logs.
const StopReserve = stopReserve

// DevConfigs returns the configuration of each broker of a dev cluster.
var DevConfigs = DevOptions.configs

// PresenceProblem returns what a broker of a dev cluster has to say about its registration. The probe of readiness
// can name another problem in its place.
func PresenceProblem(c DevCluster, id int32) string {
	problem, _ := c.Control.(*devRun).brokers[id-1].Load().service.presence.Problem()
	return problem
}
