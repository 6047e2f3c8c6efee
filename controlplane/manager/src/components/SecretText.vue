<script setup lang="ts">
// A generated secret. One click selects all of it.
defineProps<{ text: string }>()
</script>

<template>
  <code data-testid="secret-text">{{ text }}</code>
</template>

<style scoped>
code {
  display: block;
  overflow-wrap: anywhere;
  padding: 8px 0;
  user-select: all;
}
</style>
