<script setup lang="ts">
// The members of a record: the first fields, and then collapsed groups. A field that is set, invalid or found by the
// search is shown even if it has no effect.
import { computed, reactive, watch } from 'vue'
import type { Field } from '@/api/schemas'
import { useForm, within } from './context'
import FieldInput from './FieldInput.vue'
import { fieldAt, found, holds, labelOf, sectionsOf, type Leaf } from './layout'
import { isSet, valueAt, withValue } from './values'

const props = defineProps<{ field: Field, path: string, value: unknown }>()
const emit = defineEmits<{ change: [value: unknown] }>()
const { search, errors, mentioned } = useForm()

const layout = computed(() => sectionsOf(props.field))
const pathOf = (leaf: Leaf) => props.path ? `${props.path}.${leaf.path}` : leaf.path
const unmet = (leaf: Leaf) => leaf.conditions.find((condition) => !holds(condition, props.field, props.value))
const hasValue = (leaf: Leaf) => isSet(leaf.field, valueAt(props.value, leaf.path))
const invalid = (leaf: Leaf) => errors.value.some(([path]) => within(path, pathOf(leaf)))
  || mentioned.value.some((word) => word === leaf.path || within(word, pathOf(leaf)))

// A field without effect stays in place while the user empties it.
const kept = new Set<string>()
function shown(leaf: Leaf): boolean {
  if (search.value.length) {
    return found(search.value, pathOf(leaf), leaf.field)
  }
  if (hasValue(leaf) || invalid(leaf)) {
    kept.add(leaf.path)
  }
  return kept.has(leaf.path) || !unmet(leaf)
}

const sections = computed(() => layout.value
  .map(({ title, leaves }) => ({ title, leaves: leaves.filter(shown), set: leaves.filter(hasValue).length }))
  .filter(({ leaves }) => leaves.length))

const open = reactive(new Set(sections.value.filter(({ set }) => set).map(({ title }) => title)))
const toggle = (title: string) => open.delete(title) || open.add(title)
const isOpen = (title: string) => !title || search.value.length > 0 || open.has(title)

// Open the groups that have an error, and those that a choice has just brought up.
watch([errors, mentioned], () => layout.value.filter(({ leaves }) => leaves.some(invalid)).forEach(({ title }) => open.add(title)), { immediate: true })
watch(() => layout.value.filter(({ leaves }) => leaves.some((leaf) => !unmet(leaf))).map(({ title }) => title), (now, before) => {
  now.filter((title) => !before.includes(title)).forEach((title) => open.add(title))
})

function noteOf(leaf: Leaf): string {
  const condition = unmet(leaf)
  const list = condition?.if && fieldAt(props.field, condition.if)?.elements
  return condition?.if ? `Has no effect unless "${labelOf(condition.if)}" ${list ? 'includes' : 'is'} ${condition.is?.join(' or ') ?? 'set'}.` : ''
}

const warningOf = (leaf: Leaf) => props.field.hints?.warnings?.find((warning) => {
  const unset = warning.unset.split(' ')
  const allEmpty = !unset.some((path) => holds({ if: path }, props.field, props.value))
  return unset[0] === leaf.path && allEmpty && holds(warning, props.field, props.value)
})?.text
</script>

<template>
  <div class="record">
    <section
      v-for="{ title, leaves, set } in sections"
      :key="title"
      :class="{ group: title }"
    >
      <button
        v-if="title"
        :aria-expanded="isOpen(title)"
        class="group-title"
        data-testid="form-group"
        :disabled="search.length > 0"
        type="button"
        @click="toggle(title)"
      >
        {{ title }}
        <span
          v-if="set"
          class="count"
        >{{ set }} set</span>
      </button>
      <div
        v-if="isOpen(title)"
        class="fields"
      >
        <FieldInput
          v-for="leaf in leaves"
          :key="leaf.path"
          :bare="!!title && leaves.length === 1"
          :field="leaf.field"
          :label="leaf.label"
          :multiline="leaf.multiline"
          :note="noteOf(leaf)"
          :path="pathOf(leaf)"
          :value="valueAt(value, leaf.path)"
          :warning="warningOf(leaf)"
          @change="emit('change', withValue(value, leaf.path, $event))"
        />
      </div>
    </section>
  </div>
</template>

<style scoped>
.record {
  container-type: inline-size;
}

.fields {
  align-items: start;
  display: grid;
  gap: 16px 24px;
  grid-template-columns: repeat(2, minmax(0, 1fr));
  padding: 0 0 16px;
}

@container (max-width: 560px) {
  .fields {
    grid-template-columns: minmax(0, 1fr);
  }
}

section:last-child > .fields {
  padding-bottom: 0;
}

.group {
  border-top: 1px solid var(--kui-color-border);
}

.group-title {
  align-items: center;
  background: none;
  border: 0;
  color: var(--kui-color-text);
  cursor: pointer;
  display: flex;
  font: inherit;
  font-weight: 600;
  gap: 10px;
  padding: 10px 4px;
  text-align: left;
  width: 100%;
}

.group-title::before {
  border: solid currentcolor;
  border-width: 0 2px 2px 0;
  content: "";
  flex: none;
  height: 7px;
  rotate: -45deg;
  width: 7px;
}

.group-title[aria-expanded="true"]::before {
  rotate: 45deg;
}

.count {
  color: var(--kui-color-text-primary);
  font-size: 12px;
  font-weight: 500;
}
</style>
