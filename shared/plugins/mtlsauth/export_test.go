package mtlsauth

// StatusRefresh lets a test shorten the time after which a status is fetched again.
var StatusRefresh = &statusRefresh
