<script setup lang="ts">
// The links to the pages that the caller may read, in groups.
import { ChevronDownIcon, ChevronRightIcon } from '@kong/icons'
import { computed, ref, watch } from 'vue'
import { useRoute } from 'vue-router'
import { config } from '@/config'
import { groups } from '@/fleet'
import { readablePages, type NavItem } from '@/nav'

defineEmits<{ chosen: [] }>()
const route = useRoute()
const isCurrent = (item: NavItem) => item.entity ? route.meta.entity === item.entity : route.name === item.route

const sections = computed(() => [undefined, ...Object.values(groups)]
  .map((title) => ({ title, items: readablePages.value.filter((item) => item.group === title) }))
  .filter(({ items }) => items.length))

// The last group starts folded, so that the others fit on a laptop's screen. Opening one of its pages unfolds it.
const folded = ref(true)
watch(() => readablePages.value.find(isCurrent), (item) => {
  folded.value &&= item?.group !== groups.more
}, { immediate: true })
</script>

<template>
  <nav aria-label="Main">
    <div class="sections">
      <template
        v-for="{ title, items } in sections"
        :key="title ?? ''"
      >
        <button
          v-if="title === groups.more"
          :aria-expanded="!folded"
          class="group"
          type="button"
          @click="folded = !folded"
        >
          {{ title }}
          <component
            :is="folded ? ChevronRightIcon : ChevronDownIcon"
            decorative
            size="18px"
          />
        </button>
        <div
          v-else-if="title"
          class="group"
        >
          {{ title }}
        </div>
        <ul
          v-show="title !== groups.more || !folded"
          :aria-label="title"
        >
          <li
            v-for="item in items"
            :key="item.route"
            class="sidebar-item"
            :data-testid="`sidebar-item-${item.route}`"
          >
            <router-link
              :aria-current="isCurrent(item) ? 'page' : undefined"
              :to="{ name: item.route }"
              @click="$emit('chosen')"
            >
              <component
                :is="item.icon"
                decorative
                size="18px"
              />
              {{ item.name }}
            </router-link>
          </li>
        </ul>
      </template>
    </div>
    <div
      class="version"
      data-testid="sluice-version"
      :title="config.version"
    >
      Sluice {{ config.version }}
    </div>
  </nav>
</template>

<style scoped>
nav {
  background: var(--kui-navigation-color-background);
  color: var(--kui-navigation-color-text);
  display: flex;
  flex-direction: column;
  font-weight: 500;
}

.sections {
  flex: 1;
  overflow-y: auto;
  padding: 8px 12px 0;
  scrollbar-color: var(--kui-navigation-color-border-divider) transparent;
  scrollbar-width: thin;
}

ul {
  list-style: none;
  margin: 0 0 8px;
  padding: 0;
}

.group {
  align-items: center;
  background: none;
  border: 0;
  border-radius: 6px;
  color: inherit;
  display: flex;
  font: inherit;
  font-size: 12px;
  gap: 6px;
  padding: 0 8px;
  text-transform: uppercase;
  width: 100%;
}

button {
  cursor: pointer;
}

a {
  align-items: center;
  border-radius: 6px;
  color: inherit;
  display: flex;
  font-size: 14px;
  gap: 8px;
  min-height: 28px;
  padding: 0 16px;
  text-decoration: none;
  white-space: nowrap;
}

:is(a, button):hover {
  color: var(--kui-navigation-color-text-hover);
}

a[aria-current] {
  background: var(--kui-navigation-color-background-selected);
  box-shadow: var(--kui-navigation-shadow-border);
  color: var(--kui-navigation-color-text-selected);
}

:is(a, button):focus-visible {
  outline: 2px solid var(--kui-navigation-color-text-focus);
  outline-offset: -2px;
}

.version {
  font-size: 12px;
  overflow: hidden;
  padding: 6px 4px 6px 20px;
  text-overflow: ellipsis;
  white-space: nowrap;
}

/* Touch screens get larger targets. */
@media (max-width: 1023px) {
  a,
  button {
    min-height: 44px;
  }
}
</style>
