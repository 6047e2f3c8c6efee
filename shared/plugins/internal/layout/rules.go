package layout

import "github.com/sluice-gateway/sluice/shared/schema"

// A day and the shortest month, in seconds.
const (
	Day   = 24 * 60 * 60
	Month = 28 * Day
)

// Consumer declares that the space-separated fields have the ID or username of a consumer.
func Consumer(fields string) schema.Rule {
	return schema.RefersTo(fields, "consumers.id", "consumers.username")
}

// ACLGroups declares that the space-separated fields name ACL groups, which need not have members yet.
func ACLGroups(fields string) schema.Rule {
	return schema.RefersTo(fields, "acls.group").ConfusedWith("consumer_groups.name consumers.username")
}

// LocalQuota declares the risk of the value local in a field. The caller limits it to long windows.
func LocalQuota(field string) schema.Rule {
	return schema.Risk("Each node counts a quota of a month or more by itself, and a new node, such as a pod, starts from zero.").If(field, "local")
}

// ForgeableCounter declares the risk of counting by X-Forwarded-For. The space-separated fields choose what a limiter counts by.
func ForgeableCounter(fields string) schema.Rule {
	const text = "A client gets a new counter with each value that it sends, unless a proxy replaces the header. Count by ip, and set trusted_ips."
	return schema.Risk(text).If("header_name", "X-Forwarded-For", "x-forwarded-for").If(fields, "header")
}

// ClusterQuota declares the state of the value cluster in a field. The caller limits it to windows of a day or more.
func ClusterQuota(field string) schema.Rule {
	return schema.NeedsStore("the counts of its quota, unless config."+field+" is redis").If(field, "cluster")
}

// IgnoredRetryCount is the rule for the fields of [schema.LegacyQueue].
func IgnoredRetryCount() schema.Rule {
	return schema.Ignored("retry_count").Because("queue.max_retry_time has replaced it")
}
