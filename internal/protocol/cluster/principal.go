package cluster

// AnonymousPrincipal is the principal of clients without authentication.
const AnonymousPrincipal = "User:ANONYMOUS"
