<script setup lang="ts">
// The inputs of a flat record. An emptied input becomes null.
import type { Values } from '@/api/schemas'
import type { FormField } from './records'

const props = defineProps<{ fields: FormField[], editing?: boolean }>()
const values = defineModel<Values>({ required: true })

const numeric = (f: FormField) => f.type === 'integer' || f.type === 'number'
const text = (f: FormField) => String(values.value[f.name] ?? '')
const selected = (f: FormField) => (values.value[f.name] ?? []) as unknown[]
const common = (f: FormField) => ({
  'data-testid': f.testID ?? `record-form-${f.name.replaceAll('_', '-')}`,
  disabled: props.editing && f.immutable,
  label: f.label,
})

function set(f: FormField, value: unknown) {
  values.value = { ...values.value, [f.name]: value === '' ? null : numeric(f) ? Number(value) : value }
}
const toggle = (f: FormField, option: unknown, on: boolean) => set(f, [...selected(f).filter((v) => v !== option), ...on ? [option] : []])
</script>

<template>
  <div class="fields">
    <template
      v-for="f in fields"
      :key="f.name"
    >
      <KCheckbox
        v-if="f.type === 'boolean'"
        v-bind="common(f)"
        :description="f.description"
        :model-value="!!values[f.name]"
        @update:model-value="set(f, $event)"
      />
      <fieldset v-else-if="f.type === 'set'">
        <legend>{{ f.label }}</legend>
        <KCheckbox
          v-for="option in f.one_of"
          :key="String(option)"
          :label="String(option)"
          :model-value="selected(f).includes(option)"
          @update:model-value="toggle(f, option, $event)"
        />
      </fieldset>
      <KSelect
        v-else-if="f.one_of"
        v-bind="common(f)"
        :help="f.description"
        :items="f.one_of.map((v) => ({ label: String(v), value: String(v) }))"
        :model-value="text(f)"
        @update:model-value="set(f, $event)"
      />
      <KTextArea
        v-else-if="f.type === 'text'"
        v-bind="common(f)"
        :character-limit="false"
        :help="f.description"
        :model-value="text(f)"
        spellcheck="false"
        @update:model-value="set(f, $event)"
      />
      <KInput
        v-else
        v-bind="common(f)"
        :autocomplete="f.encrypted ? 'new-password' : 'off'"
        :help="f.description"
        :model-value="text(f)"
        :required="f.required"
        :show-password-mask-toggle="f.encrypted"
        :step="f.type === 'number' ? 'any' : undefined"
        :type="f.encrypted ? 'password' : numeric(f) ? 'number' : 'text'"
        @update:model-value="set(f, $event)"
      />
    </template>
  </div>
</template>

<style scoped>
.fields {
  display: grid;
  gap: 16px;
  grid-template-columns: minmax(0, 1fr);
}

fieldset {
  border: 0;
  display: flex;
  flex-wrap: wrap;
  gap: 8px 20px;
  margin: 0;
  padding: 0;
}

legend {
  font-weight: 600;
  padding: 0 0 8px;
}
</style>
