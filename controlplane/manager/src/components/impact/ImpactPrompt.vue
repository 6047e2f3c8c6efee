<script setup lang="ts">
// Registered as KPrompt. The packages' lists have no slot in their delete dialog, but that dialog is a KPrompt.
import { KPrompt } from '@kong/kongponents'
import { defineAsyncComponent, getCurrentInstance } from 'vue'

const DeleteImpact = defineAsyncComponent(() => import('./DeleteImpact.vue'))
const dialog = getCurrentInstance()?.parent?.props ?? {}
const kind = 'needConfirm' in dialog ? (['service', 'route', 'upstream', 'plugin'] as const).find((k) => k === dialog.entityType) : undefined
</script>

<template>
  <KPrompt>
    <template
      v-for="(_, name) in $slots"
      #[name]
    >
      <slot :name="name" />
      <DeleteImpact
        v-if="kind && name === 'default'"
        :key="name"
        :kind="kind"
        :name="String(dialog.entityName)"
      />
    </template>
  </KPrompt>
</template>
