<script setup lang="ts">
// Chooses the input for a value of any type, and renders the rows of lists and maps.
import { computed } from 'vue'
import type { Field } from '@/api/schemas'
import { flattened } from './layout'
import RecordInput from './RecordInput.vue'
import ReferenceInput from './ReferenceInput.vue'
import ScalarInput from './ScalarInput.vue'
import { effective, entriesOf, isList } from './values'

const props = defineProps<{ field: Field, path: string, value: unknown, label: string, testID: string, multiline?: boolean, attributes?: object }>()
const emit = defineEmits<{ change: [value: unknown] }>()

const current = computed(() => effective(props.field, props.value))
const isMap = computed(() => props.field.type === 'map')
const inner = computed<Field>(() => {
  const { elements, values, encrypted, reference } = props.field
  return { encrypted, reference, ...elements ?? values, default: undefined }
})
const ofRecords = computed(() => inner.value.type === 'record')

const list = computed(() => Array.isArray(current.value) ? current.value as unknown[] : [])
// Checkboxes cannot show the order of these arrays, or repeat a value.
const ordered = /\.(json_types|client_auth|client_alg|consumer_by|compound_identifier|extract)$/
const choices = computed(() => props.field.elements?.one_of && !ordered.test(props.path)
  ? [...new Set([...props.field.elements.one_of, ...list.value])]
  : undefined)
const choose = (choice: unknown, on: boolean) => emit('change', on ? [...list.value, choice] : list.value.filter((element) => element !== choice))

// An empty list of plain values has one row to type in.
const rows = computed(() => isMap.value
  ? entriesOf(current.value)
  : (list.value.length || ofRecords.value ? list.value : [null]).map((v): [string, unknown] => ['', v]))
function splice(index: number, ...replacement: Array<[string, unknown]>) {
  const next = [...rows.value.slice(0, index), ...replacement, ...rows.value.slice(index + 1)]
  emit('change', isMap.value ? next : next.map(([, v]) => v))
}
</script>

<template>
  <RecordInput
    v-if="field.type === 'record' && (field.header || flattened(field).length)"
    :field="field"
    :path="path"
    :value="value"
    @change="emit('change', $event)"
  />
  <div
    v-else-if="choices"
    class="choices"
    :data-testid="testID"
  >
    <label
      v-for="choice in choices"
      :key="String(choice)"
    >
      <input
        :checked="list.includes(choice)"
        class="sluice-check"
        type="checkbox"
        :value="choice"
        @change="choose(choice, ($event.target as HTMLInputElement).checked)"
      >
      {{ choice }}
    </label>
  </div>
  <div
    v-else-if="isMap || isList(field) && path !== 'tags'"
    class="rows"
  >
    <div
      v-for="([key, element], i) in rows"
      :key="i"
      class="row"
      :class="{ map: isMap, records: ofRecords }"
    >
      <ScalarInput
        v-if="isMap"
        :aria-label="`${label}: key ${i + 1}`"
        :data-testid="`${testID}-key.${i}`"
        :field="{ placeholder: 'Name', ...field.keys }"
        :value="key"
        @change="splice(i, [String($event ?? ''), element])"
      />
      <ValueInput
        :attributes="{ ...attributes, 'aria-label': `${label} ${i + 1}` }"
        class="element"
        :field="inner"
        :label="`${label} ${i + 1}`"
        :multiline="multiline"
        :path="`${path}.${i}`"
        :test-i-d="field.testID ? `${testID}-${i + 1}` : `${testID}.${i}`"
        :value="element"
        @change="splice(i, [key, $event])"
      />
      <button
        v-if="isMap || list.length"
        :aria-label="`Remove ${label} ${i + 1}`"
        class="remove"
        type="button"
        @click="splice(i)"
      >
        ×
      </button>
    </div>
    <button
      v-if="isMap || ofRecords || list.length"
      :aria-label="`Add to ${label}`"
      class="add"
      :data-testid="`${testID}-add`"
      type="button"
      @click="splice(rows.length, ['', ofRecords ? {} : null])"
    >
      + Add
    </button>
  </div>
  <ReferenceInput
    v-else-if="field.reference"
    :attributes="{ ...attributes, 'data-testid': testID }"
    :field="field"
    :value="current"
    @change="emit('change', $event)"
  />
  <ScalarInput
    v-else
    v-bind="attributes"
    :data-testid="testID"
    :field="field"
    :multiline="multiline"
    :value="current"
    @change="emit('change', $event)"
  />
</template>

<style scoped>
.choices {
  display: flex;
  flex-wrap: wrap;
  gap: 4px 20px;
  padding: 4px 0;
}

.choices label {
  display: flex;
  gap: 6px;
}

.rows {
  display: grid;
  gap: 6px;
  grid-template-columns: minmax(0, 1fr);
}

.row {
  align-items: start;
  display: flex;
  gap: 6px;
}

.row > :not(button) {
  flex: 1;
  min-width: 0;
}

.records {
  border: 1px solid var(--kui-color-border);
  border-radius: 8px;
  padding: 12px 4px 12px 12px;
}

.records.map {
  flex-wrap: wrap;
}

.records.map > .element {
  flex-basis: 100%;
  order: 1;
}

.add,
.remove {
  background: none;
  border: 0;
  border-radius: 6px;
  cursor: pointer;
  font: inherit;
}

.add {
  color: var(--kui-color-text-primary);
  font-weight: 600;
  justify-self: start;
  padding: 2px 4px;
}

.remove {
  color: var(--kui-color-text-neutral-strong);
  flex: none;
  font-size: 20px;
  height: 36px;
  width: 28px;
}
</style>
