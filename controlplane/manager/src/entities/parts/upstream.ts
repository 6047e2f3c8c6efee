import '@kong-ui-public/entities-upstreams-targets/dist/style.css'

export { UpstreamsList as List, UpstreamsConfigCard as Card } from '@kong-ui-public/entities-upstreams-targets'
