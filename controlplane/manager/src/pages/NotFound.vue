<template>
  <section class="not-found">
    <h1>404</h1>
    <p>
      Page not found.
      <router-link :to="{ name: 'overview' }">
        Go to the overview
      </router-link>.
    </p>
  </section>
</template>

<style scoped>
.not-found {
  align-items: center;
  display: flex;
  flex-direction: column;
  justify-content: center;
  min-height: 50vh;
  text-align: center;
}

h1 {
  color: var(--kui-color-text-neutral);
  font-size: 72px;
  line-height: 1;
  margin: 0 0 16px;
}
</style>
