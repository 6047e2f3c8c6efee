// Navigation items: Kong Manager's, with the same names, and those specific to Sluice.
import {
  CloudUploadIcon, CodeIcon, CopyIcon, DashboardIcon, GroupsIcon, KeyIcon, LockIcon, PeopleIcon, PlugIcon, RouteIcon, SecurityIcon,
  ServicesIcon, StackIcon, VerifiedIcon, WebIcon,
} from '@kong/icons'
import { computed, type Component } from 'vue'
import { may, type Area } from '@/api/rights'
import { fleetPages, groups } from '@/fleet'

export interface NavItem {
  /** The name of the route that the item opens. */
  route: string
  /** RouteMeta.entity of the pages that highlight the item; absent for the overview. */
  entity?: string
  name: string
  icon: Component
  group?: string
  /** Other words by which the search finds the page, in lower case. */
  keywords?: string
  /** The area for which a token needs read permission to see the item. */
  area?: Area
}

const items: NavItem[] = [
  { route: 'overview', name: 'Overview', icon: DashboardIcon },
  { route: 'service-list', entity: 'service', name: 'Gateway Services', icon: ServicesIcon, group: groups.gateway },
  { route: 'route-list', entity: 'route', name: 'Routes', icon: RouteIcon, group: groups.gateway },
  { route: 'consumer-list', entity: 'consumer', name: 'Consumers', icon: PeopleIcon, group: groups.gateway },
  { route: 'consumer-group-list', entity: 'consumer-group', name: 'Consumer Groups', icon: GroupsIcon, group: groups.gateway },
  { route: 'plugin-list', entity: 'plugin', name: 'Plugins', icon: PlugIcon, group: groups.gateway },
  { route: 'upstream-list', entity: 'upstream', name: 'Upstreams', icon: CloudUploadIcon, group: groups.gateway },
  { route: 'certificate-list', entity: 'certificate', name: 'Certificates', icon: SecurityIcon, group: groups.gateway, keywords: 'https tls ssl' },
  { route: 'ca-certificate-list', entity: 'ca-certificate', name: 'CA Certificates', icon: VerifiedIcon, group: groups.more },
  { route: 'sni-list', entity: 'sni', name: 'SNIs', icon: WebIcon, group: groups.more },
  { route: 'vault-list', entity: 'vault', name: 'Vaults', icon: LockIcon, group: groups.more },
  { route: 'key-list', entity: 'key', name: 'Keys', icon: KeyIcon, group: groups.more },
  { route: 'key-set-list', entity: 'key-set', name: 'Key Sets', icon: StackIcon, group: groups.more },
  { route: 'custom-plugin-list', entity: 'custom-plugin', name: 'Custom Plugins', icon: CodeIcon, group: groups.more, area: 'configuration' },
  { route: 'cloned-plugin-list', entity: 'cloned-plugin', name: 'Cloned Plugins', icon: CopyIcon, group: groups.more, area: 'configuration' },
  ...fleetPages.map((page) => ({
    route: page.name,
    entity: page.name,
    name: page.title,
    icon: page.icon,
    group: page.group ?? groups.monitoring,
    area: page.area,
  })),
]

const navItems = [undefined, ...Object.values(groups)].flatMap((group) => items.filter((item) => item.group === group))

/** The items that the caller may open, in the sidebar's order. */
export const readablePages = computed(() => navItems.filter((item) => !item.area || may(item.area, 'read')))
