<script setup lang="ts">
// One field of a form: its label, input, description and messages.
import { computed, useId } from 'vue'
import type { Field } from '@/api/schemas'
import { useForm, within } from './context'
import { recordIn } from './layout'
import ValueInput from './ValueInput.vue'
import { isList } from './values'

const props = defineProps<{
  field: Field
  path: string
  value: unknown
  label: string
  multiline?: boolean
  /** Why the field has no effect. */
  note?: string
  warning?: string
  /** A record needs no frame, because it is alone in its group. */
  bare?: boolean
}>()
const emit = defineEmits<{ change: [value: unknown] }>()
const form = useForm()
const id = useId()

const nested = computed(() => !!recordIn(props.field))
const listOtherThanTags = computed(() => isList(props.field) && props.path !== 'tags')
const several = computed(() => nested.value || listOtherThanTags.value || props.field.type === 'map')
const checkbox = computed(() => props.field.type === 'boolean' && typeof props.field.default === 'boolean')
const wide = computed(() =>
  nested.value || props.multiline || ['map', 'json', 'any'].includes(props.field.type ?? '') || (props.field.elements?.one_of?.length ?? 0) > 4)
const required = computed(() => props.field.required && props.field.type !== 'record' && !props.field.auto && (props.field.default ?? null) === null)
const unframed = computed(() => props.field.type === 'record' && props.bare)

// The members of records, and of lists of records, show their own messages.
const ownsInner = computed(() => !nested.value || props.field.type === 'map')
const error = computed(() => form.errors.value
  .filter(([path]) => ownsInner.value ? within(path, props.path) : path === props.path)
  .map(([, text]) => text)
  .join('; '))
const description = computed(() => {
  const { referenceable, encrypted } = { ...props.field, ...props.field.elements }
  const secret = referenceable && encrypted
  return [props.field.description, secret && 'Can be a vault reference.', props.path === 'tags' && 'Separate them with commas.'].filter(Boolean).join(' ')
})

function change(value: unknown) {
  if (ownsInner.value) {
    form.edited(props.path)
  }
  emit('change', value)
}
</script>

<template>
  <div
    :aria-labelledby="several ? `${id}-label` : undefined"
    class="field"
    :class="{ wide, checkbox, framed: field.type === 'record' && !bare }"
    :data-field="path"
    :role="several ? 'group' : undefined"
  >
    <component
      :is="several ? 'div' : 'label'"
      :id="`${id}-label`"
      class="label"
      :class="{ required, 'sluice-hidden': unframed }"
      :for="several ? undefined : id"
      :title="path"
    >
      {{ label }}
    </component>
    <p
      v-if="note"
      class="note"
      data-testid="field-note"
    >
      {{ note }}
    </p>
    <component
      :is="field.header"
      v-if="field.header"
    />
    <ValueInput
      :attributes="{
        'id': several ? undefined : id,
        'aria-describedby': `${id}-about`,
        'aria-invalid': error ? true : undefined,
        'aria-required': required && !several || undefined,
      }"
      :field="field"
      :label="label"
      :multiline="multiline"
      :path="path"
      :test-i-d="field.testID ?? form.testID(path)"
      :value="value"
      @change="change"
    />
    <div
      :id="`${id}-about`"
      class="about"
    >
      <p
        v-if="error"
        class="field-error"
        :data-testid="`field-error-${path}`"
      >
        {{ error }}
      </p>
      <p v-if="description && field.type !== 'record'">
        {{ description }}
      </p>
    </div>
    <KAlert
      v-if="warning"
      appearance="warning"
      data-testid="field-warning"
      :message="warning"
    />
  </div>
</template>

<style scoped>
.field {
  display: grid;
  gap: 4px;
  grid-template-columns: minmax(0, 1fr);
}

.wide {
  grid-column: 1 / -1;
}

.framed {
  border: 1px solid var(--kui-color-border);
  border-radius: 8px;
  gap: 12px;
  padding: 12px 16px 0;
}

.label {
  font-weight: 600;
}

.framed > .label {
  font-size: 16px;
}

.required::after {
  color: var(--kui-color-text-danger);
  content: " *" / " (required)";
}

.checkbox {
  column-gap: 8px;
  grid-template-columns: 16px minmax(0, 1fr);
}

.checkbox > :not(input) {
  grid-column: 2;
}

.checkbox > :deep(input) {
  grid-area: 1 / 1;
}

p {
  font-size: 12px;
  margin: 0;
  overflow-wrap: anywhere;
}

.about {
  color: var(--kui-color-text-neutral-strong);
}

.note {
  color: var(--kui-color-text-warning-strong);
}

@media (max-width: 640px) {
  .framed {
    padding-inline: 8px;
  }
}
</style>
