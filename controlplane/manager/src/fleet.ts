// Routes and navigation items of the pages that are specific to Sluice.
import {
  BarChartIcon,
  BookIcon,
  DeployIcon,
  DeviceHubIcon,
  GroupsIcon,
  HistoryIcon,
  KeyIcon,
  LinkIcon,
  OrganizationIcon,
  PeopleIcon,
  ProfileIcon,
  RegexIcon,
  SecurityIcon,
  SwapIcon,
  VitalsIcon,
  WarningOutlineIcon,
} from '@kong/icons'
import type { Component } from 'vue'
import type { Area } from '@/api/rights'
import { config } from '@/config'
import type { RouteRecordRaw } from 'vue-router'

/** The titles of the navigation's groups, in order. */
export const groups = {
  monitoring: 'Monitoring', gateway: 'Gateway', changes: 'Changes', access: 'Access control', more: 'More',
} as const

export interface FleetPage {
  /** Used as the route's name and path, and as the navigation key. */
  name: string
  title: string
  icon: Component
  component: () => Promise<{ default: Component }>
  /** The detail page, at name/:id. */
  detail?: () => Promise<{ default: Component }>
  /** Navigation group. Defaults to groups.monitoring. */
  group?: string
  /** The area for which a token needs read permission to see the page. */
  area?: Area
}

const { access, changes } = groups

const roleAssignment = () => import('@/pages/access/UserRoles.vue')
const adminsPage: FleetPage = {
  name: 'admins',
  title: 'Admins',
  icon: PeopleIcon,
  area: 'security',
  group: access,
  component: () => import('@/pages/access/Admins.vue'),
  detail: roleAssignment,
}
const groupsPage: FleetPage = {
  name: 'groups',
  title: 'Admin Groups',
  icon: GroupsIcon,
  area: 'security',
  group: access,
  component: () => import('@/pages/access/Groups.vue'),
  detail: roleAssignment,
}

export const fleetPages: FleetPage[] = [
  {
    name: 'requests', title: 'Failed Requests', icon: WarningOutlineIcon,
    component: () => import('@/pages/requests/Requests.vue'), detail: () => import('@/pages/requests/RequestDetail.vue'),
  },
  {
    name: 'partials', title: 'Partials', icon: LinkIcon, area: 'entities', group: groups.gateway,
    component: () => import('@/pages/partials/Partials.vue'), detail: () => import('@/pages/partials/PartialDetail.vue'),
  },
  { name: 'data-planes', title: 'Data Planes', icon: DeviceHubIcon, component: () => import('@/pages/data-planes/DataPlanes.vue'), area: 'operations' },
  { name: 'health', title: 'Health', icon: VitalsIcon, component: () => import('@/pages/health/Health.vue') },
  { name: 'usage', title: 'Usage', icon: BarChartIcon, component: () => import('@/pages/usage/Usage.vue'), area: 'entities' },
  { name: 'history', title: 'History', icon: HistoryIcon, component: () => import('@/pages/history/History.vue'), group: changes },
  {
    name: 'rollouts', title: 'Rollouts', icon: DeployIcon, group: changes,
    component: () => import('@/pages/rollouts/Rollouts.vue'), detail: () => import('@/pages/rollouts/RolloutDetail.vue'),
  },
  { name: 'explain', title: 'Explain', icon: RegexIcon, component: () => import('@/pages/explain/Explain.vue') },
  {
    name: 'import-export',
    title: 'Import and Export',
    icon: SwapIcon,
    component: () => import('@/pages/import-export/ImportExport.vue'),
    area: 'configuration',
    group: changes,
  },
  {
    name: 'workspaces',
    title: 'Workspaces',
    icon: OrganizationIcon,
    component: () => import('@/pages/access/Workspaces.vue'),
    area: 'workspaces',
    group: access,
  },
  ...config.auth ? [adminsPage] : [],
  ...config.auth && config.auth !== 'basic-auth' ? [groupsPage] : [],
  {
    name: 'rbac/users', title: 'Users', icon: ProfileIcon, area: 'rbac', group: access,
    component: () => import('@/pages/access/Users.vue'), detail: roleAssignment,
  },
  {
    name: 'rbac/roles', title: 'Roles', icon: SecurityIcon, area: 'rbac', group: access,
    component: () => import('@/pages/access/Roles.vue'), detail: () => import('@/pages/access/RoleRules.vue'),
  },
  {
    name: 'admin-tokens',
    title: 'Admin Tokens',
    icon: KeyIcon,
    component: () => import('@/pages/admin-tokens/AdminTokens.vue'),
    area: 'security',
    group: access,
  },
  { name: 'audit', title: 'Audit Log', icon: BookIcon, component: () => import('@/pages/audit/AuditLog.vue'), area: 'security', group: access },
]

export const fleetRoutes: RouteRecordRaw[] = fleetPages.flatMap(({ name, title, component, detail }) => {
  const meta = { entity: name, title }
  return [{ name, path: `/${name}`, component, meta }, ...detail ? [{ name: `${name}-detail`, path: `/${name}/:id`, component: detail, meta }] : []]
})
