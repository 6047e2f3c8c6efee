<script setup lang="ts">
// The change of a text that has several lines, such as Lua code.
import { computed } from 'vue'
import { changedLines } from './lines'

const props = defineProps<{ before: string, after: string }>()
const lines = computed(() => changedLines(props.before, props.after))

const elements = { removed: 'del', added: 'ins', none: 'span' }
const signs = { removed: '−', added: '+', none: '' }
</script>

<template>
  <div
    class="lines"
    data-testid="line-changes"
  >
    <template
      v-for="(line, i) in lines"
      :key="i"
    >
      <template v-if="line">
        <span class="number">{{ line.number }}</span>
        <span>{{ signs[line.change] }}</span>
        <component :is="elements[line.change]">{{ line.text }}</component>
      </template>
      <span
        v-else
        class="gap"
      >…</span>
    </template>
  </div>
</template>

<style scoped>
.lines {
  column-gap: 8px;
  display: grid;
  font-family: var(--kui-font-family-code);
  font-size: 12px;
  grid-template-columns: max-content max-content minmax(0, 1fr);
  line-height: 18px;
  tab-size: 4;
  white-space: pre-wrap;
}

.number, .gap {
  color: var(--kui-color-text-neutral-strong);
}

.number {
  text-align: right;
}

.gap {
  grid-column: 1 / -1;
}

del {
  color: var(--kui-color-text-danger);
  text-decoration: none;
}

ins {
  color: var(--kui-color-text-success);
  text-decoration: none;
}
</style>
