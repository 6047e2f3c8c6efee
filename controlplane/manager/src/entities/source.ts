// Returns the Kubernetes object that the controller made an entity from, such as "Ingress shop/web", or ''.
export function sourceOf(entity: object): string {
  const tags = 'tags' in entity && Array.isArray(entity.tags) ? entity.tags.map(String) : []
  if (!tags.includes('managed-by-sluice-controller') || !tags.some((tag) => tag.startsWith('k8s-kind:'))) {
    return ''
  }
  const value = (prefix: string) => tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length)
  const name = [value('k8s-namespace:'), value('k8s-name:')].filter(Boolean).join('/')
  return name ? `${value('k8s-kind:')} ${name}` : 'its objects'
}
