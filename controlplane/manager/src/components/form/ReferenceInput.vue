<script setup lang="ts">
// A combobox that picks another entity. The Admin API does the search, so it works for any number of entities.
import { watchDebounced } from '@vueuse/core'
import { computed, ref, shallowRef, useId, watch } from 'vue'
import { adminAPI, messageOf, type Page } from '@/api/client'
import type { Field } from '@/api/schemas'
import { Unresolved } from './values'

interface Item { id: string, name?: string | null, username?: string | null, custom_id?: string | null, snis?: string[] | null, tags?: string[] | null }

const props = defineProps<{ field: Field, value: unknown, attributes: object }>()
const emit = defineEmits<{ change: [value: unknown] }>()
const listID = useId()

const collection = props.field.reference!.replace('key_sets', 'key-sets')
const unnamed = collection.endsWith('certificates')
const titleOf = (item: Item) => item.name || item.username || item.custom_id || unnamed && (item.snis?.join(', ') || item.tags?.join(', ')) || item.id
const fetchOne = (id: string) => adminAPI.get<Item & { consumer_group?: Item }>(`${collection}/${encodeURIComponent(id)}`)
  .then((body) => body.consumer_group ?? body)

const id = computed(() => (typeof props.value === 'string' ? props.value : (props.value as Item | null | undefined)?.id) ?? '')
const selected = shallowRef<Item>()
watch(id, async () => {
  if (id.value !== (selected.value?.id ?? '')) {
    selected.value = id.value ? await fetchOne(id.value).catch(() => ({ id: id.value })) : undefined
  }
}, { immediate: true })

/** The search text while the list is open. */
const query = ref<string>()
const items = shallowRef<Item[]>([])
const status = ref('')
const active = ref(0)

async function load() {
  const text = query.value?.trim()
  if (text === undefined) {
    return
  }
  try {
    const params = unnamed ? { size: 1000 } : { size: 50, name_contains: text || undefined }
    const page: Page<Item> = /^[0-9a-f-]{36}$/.test(text) ? { data: [await fetchOne(text)] } : await adminAPI.get(collection, { params })
    if (text === query.value?.trim()) {
      items.value = page.data.filter((item) => !unnamed || `${titleOf(item)} ${item.id}`.includes(text))
      status.value = page.offset ? 'Type a name or ID to find others.' : items.value.length ? '' : 'Nothing was found.'
      active.value = 0
    }
  } catch (error) {
    [items.value, status.value] = [[], messageOf(error)]
  }
}
watchDebounced(query, load, { debounce: 150 })

function pick(item?: Item) {
  [selected.value, query.value] = [item, undefined]
  emit('change', !item ? null : props.field.type === 'foreign' ? { id: item.id } : item.id)
}

const unresolved = computed(() => props.value instanceof Unresolved ? props.value.text : '')

function leave() {
  const text = query.value?.trim()
  const named = items.value.find((item) => [item.id, titleOf(item)].includes(text ?? ''))
  const cleared = query.value !== undefined && !text
  if (named || (cleared && unresolved.value)) {
    pick(named)
  } else if (text) {
    emit('change', new Unresolved(text))
  }
  query.value = undefined
}

function move(step: number) {
  query.value ??= unresolved.value
  active.value = Math.max(0, Math.min(items.value.length - 1, active.value + step))
  document.getElementById(`${listID}-${active.value}`)?.scrollIntoView({ block: 'nearest' })
}

function enter(event: KeyboardEvent) {
  if (query.value !== undefined) {
    event.preventDefault()
    if (items.value[active.value]) {
      pick(items.value[active.value])
    }
  }
}
</script>

<template>
  <div class="reference">
    <input
      v-bind="attributes"
      :aria-activedescendant="query !== undefined && items.length ? `${listID}-${active}` : undefined"
      :aria-controls="query !== undefined ? listID : undefined"
      :aria-expanded="query !== undefined"
      autocomplete="off"
      class="sluice-field"
      :placeholder="selected ? titleOf(selected) : field.placeholder ?? 'Search by name or ID'"
      role="combobox"
      :value="query ?? (selected ? titleOf(selected) : unresolved)"
      @blur="leave"
      @click="query ??= unresolved"
      @input="query = ($event.target as HTMLInputElement).value"
      @keydown.down.prevent="move(1)"
      @keydown.enter="enter"
      @keydown.esc="query = undefined"
      @keydown.up.prevent="move(-1)"
    >
    <button
      v-if="id || unresolved"
      :aria-label="`Clear ${selected ? titleOf(selected) : id || unresolved}`"
      type="button"
      @click="pick()"
    >
      ×
    </button>
    <div
      v-if="query !== undefined && (items.length || status)"
      class="popup"
      @mousedown.prevent
    >
      <ul
        :id="listID"
        aria-label="Results"
        role="listbox"
      >
        <li
          v-for="(item, i) in items"
          :id="`${listID}-${i}`"
          :key="item.id"
          :aria-selected="i === active"
          :data-testid="`select-item-${item.id}`"
          role="option"
          @click="pick(item)"
        >
          {{ titleOf(item) }}
        </li>
      </ul>
      <p
        v-if="status"
        role="status"
      >
        {{ status }}
      </p>
    </div>
  </div>
</template>

<style scoped>
.reference {
  position: relative;
}

input {
  padding-right: 32px;
  width: 100%;
}

button {
  background: none;
  border: 0;
  color: var(--kui-color-text-neutral-strong);
  cursor: pointer;
  font-size: 20px;
  inset: 0 0 0 auto;
  position: absolute;
  width: 32px;
}

.popup {
  background: var(--kui-color-background);
  border: 1px solid var(--kui-color-border-neutral);
  border-radius: 6px;
  inset: calc(100% + 2px) 0 auto;
  max-height: 280px;
  overflow-y: auto;
  position: absolute;
  z-index: 10;
}

ul {
  list-style: none;
  margin: 0;
  padding: 0;
}

li,
p {
  margin: 0;
  overflow-wrap: anywhere;
  padding: 6px 10px;
}

li:hover,
li[aria-selected="true"] {
  background: var(--kui-color-background-primary-weakest);
  cursor: pointer;
}

p {
  color: var(--kui-color-text-neutral-strong);
}
</style>
