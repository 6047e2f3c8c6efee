<script setup lang="ts">
import { AppLayout, type SidebarPrimaryItem } from '@kong-ui-public/app-layout'
import { computed, defineAsyncComponent, reactive, ref, watch } from 'vue'
import { useRoute } from 'vue-router'
import { LogoutIcon, ProfileIcon } from '@kong/icons'
import { messageOf, originRefused, useToken } from '@/api/client'
import { invitation, logOut } from '@/api/login'
import { caller, may } from '@/api/rights'
import LoginPanel from '@/components/LoginPanel.vue'
import SluiceLogo from '@/components/SluiceLogo.vue'
import ThemeSwitch from '@/components/ThemeSwitch.vue'
import WorkspaceSwitch from '@/components/WorkspaceSwitch.vue'
import { useNotify } from '@/composables/useNotify'
import { config } from '@/config'
import { groups } from '@/fleet'
import { navItems } from '@/nav'
import { workspaceError } from '@/workspace'

const route = useRoute()
const { token, locked: refused } = useToken()
const locked = computed(() => refused.value || !!invitation)
const leave = () => logOut().catch((failure: unknown) => useNotify().failed(messageOf(failure)))

const AccountDialog = defineAsyncComponent(() => import('@/components/AccountDialog.vue'))
const accountOpen = ref(false)

const shown = computed(() => navItems.filter((item) => !item.area || may(item.area, 'read')))
const items = computed<SidebarPrimaryItem[]>(() => shown.value.map((item) => ({
  name: item.name,
  key: item.name,
  to: { name: item.route },
  active: item.entity ? route.meta.entity === item.entity : route.name === item.route,
  group: item.group,
})))
// The last group starts collapsed, so that the others fit on a laptop's screen.
const secrets = reactive({ label: groups.secrets, collapsible: true, collapsed: true })
watch(items, (now) => {
  secrets.collapsed &&= !now.some((item) => item.active && item.group === groups.secrets)
}, { immediate: true })
const iconSlot = (name: string) => `sidebar-icon-${name}` as const

const { origin } = window.location
const skip = () => document.getElementById('content')?.focus()
</script>

<template>
  <LoginPanel v-if="locked" />
  <a
    v-if="!locked"
    class="skip"
    href="#content"
    @click.prevent="skip"
  >Skip to content</a>
  <AppLayout
    v-if="!locked"
    :group-config="{ [groups.secrets]: secrets }"
    :sidebar-top-items="items"
  >
    <template #navbar-mobile-logo>
      <router-link
        aria-label="Overview"
        :to="{ name: 'overview' }"
      >
        <SluiceLogo />
      </router-link>
    </template>
    <template #navbar-right>
      <WorkspaceSwitch />
      <ThemeSwitch />
      <button
        v-if="caller?.user"
        :aria-label="`Account of ${caller.name}`"
        class="bar-button"
        :title="`Account of ${caller.name}`"
        type="button"
        @click="accountOpen = true"
      >
        <ProfileIcon decorative />
      </button>
      <button
        v-if="token || caller?.user"
        aria-label="Log out"
        class="bar-button"
        data-testid="log-out"
        title="Log out"
        type="button"
        @click="leave"
      >
        <LogoutIcon decorative />
      </button>
    </template>
    <template #sidebar-header>
      <router-link
        aria-label="Overview"
        class="sidebar-logo"
        :to="{ name: 'overview' }"
      >
        <SluiceLogo />
      </router-link>
    </template>
    <template #sidebar-footer>
      <span
        class="sidebar-version"
        data-testid="sluice-version"
        :title="config.version"
      >Sluice {{ config.version }}</span>
    </template>
    <template
      v-for="item in navItems"
      :key="item.route"
      #[iconSlot(item.name)]
    >
      <component
        :is="item.icon"
        decorative
        size="18px"
      />
    </template>
    <div
      id="content"
      tabindex="-1"
    >
      <KAlert
        v-if="originRefused"
        appearance="danger"
        class="origin-error"
        data-testid="origin-error"
        show-icon
        title="The Admin API refuses this page's origin"
      >
        <code>{{ origin }}</code> is not listed in the setting <code>admin_gui_url</code>. Add it and restart the control plane, or open
        {{ config.urls.join(' or ') }}.
      </KAlert>
      <KAlert
        v-if="caller?.user?.weak_token"
        appearance="warning"
        message="Your token is short enough to guess. Open your account at the top right to generate a new one."
      />
      <KAlert
        v-if="workspaceError"
        appearance="danger"
        data-testid="workspace-error"
      >
        {{ workspaceError }} <a :href="config.path">Go to your workspace</a>
      </KAlert>
      <router-view
        v-else
        v-slot="{ Component: page, route: at }"
      >
        <component
          :is="page"
          :key="at.matched[0]?.path + JSON.stringify(at.params)"
        />
      </router-view>
    </div>
  </AppLayout>
  <AccountDialog
    v-if="accountOpen && !locked"
    @close="accountOpen = false"
  />
</template>

<style scoped>
.origin-error {
  margin-bottom: 16px;
  overflow-wrap: anywhere;
}
</style>
