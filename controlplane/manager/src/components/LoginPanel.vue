<script setup lang="ts">
// The login form, shown when the Admin API requires a session or a token (enforce_rbac = on), and for an invitation.
import { computed, ref } from 'vue'
import { adminAPI, messageOf, statusOf, useToken } from '@/api/client'
import { invitation, logIn, logInWithProvider, providerError } from '@/api/login'
import { config } from '@/config'
import SluiceLogo from './SluiceLogo.vue'

const { set, forget } = useToken()
const withToken = ref(!config.auth)
const withProvider = computed(() => !withToken.value && config.auth === 'openid-connect')
const username = ref(invitation?.username ?? '')
const given = ref('')
const error = ref(providerError)
const busy = ref(false)
let registered = false

async function submitToken() {
  const token = given.value.trim()
  await adminAPI.get('whoami', { global: true, headers: { Authorization: `Bearer ${token}` } })
  set(token)
}

async function submitPassword() {
  forget()
  if (invitation && !registered) {
    await adminAPI.post('admins/register', { ...invitation, password: given.value }, { global: true })
    registered = true
    window.history.replaceState(null, '', config.path)
  }
  await logIn(username.value.trim(), given.value)
  await adminAPI.get('whoami', { global: true }).catch((failure: unknown) => {
    throw statusOf(failure) === 401
      ? new Error('The browser refused the session cookie. Check cookie_secure and cookie_same_site in admin_gui_session_conf.')
      : failure
  })
}

async function login() {
  if (withProvider.value) {
    logInWithProvider()
    return
  }
  busy.value = true
  error.value = ''
  try {
    await (withToken.value ? submitToken() : submitPassword())
    // Reload so that every page and list reflects this caller's permissions.
    window.location.reload()
  } catch (failure) {
    error.value = messageOf(failure)
    busy.value = false
  }
}
</script>

<template>
  <main class="login">
    <form
      data-testid="login-form"
      @submit.prevent="login"
    >
      <h1><SluiceLogo /></h1>
      <template v-if="!withProvider">
        <template v-if="!withToken">
          <label for="login-name">Username</label>
          <input
            id="login-name"
            v-model="username"
            class="sluice-field"
            autocomplete="username"
            :autofocus="!invitation"
            :readonly="!!invitation"
            required
          >
        </template>
        <label for="login-secret">{{ withToken ? 'Admin token' : 'Password' }}</label>
        <input
          id="login-secret"
          v-model="given"
          class="sluice-field"
          :aria-describedby="error ? 'login-error' : undefined"
          :autocomplete="invitation ? 'new-password' : 'current-password'"
          autofocus
          data-testid="login-token"
          required
          type="password"
        >
      </template>
      <p
        v-if="error"
        id="login-error"
        class="error"
        data-testid="login-error"
        role="alert"
      >
        {{ error }}
      </p>
      <KButton
        data-testid="login-submit"
        :disabled="busy || (!withProvider && !given.trim())"
        type="submit"
      >
        {{ invitation ? 'Set password' : withProvider ? 'Log in with single sign-on' : 'Log in' }}
      </KButton>
      <KButton
        v-if="config.auth && !invitation"
        appearance="tertiary"
        @click="withToken = !withToken"
      >
        {{ withToken ? 'Use your account' : 'Use a token' }}
      </KButton>
      <p
        v-if="withToken"
        class="about"
      >
        The initial token is in <code>admin.token</code> in the control plane's prefix directory. Your token is stored only for this browser tab.
      </p>
    </form>
  </main>
</template>

<style scoped>
.login {
  background: var(--kui-navigation-color-background);
  display: grid;
  min-height: 100%;
  padding: 16px;
  place-items: center;
}

form {
  background: var(--kui-color-background);
  border-radius: 12px;
  display: grid;
  gap: 10px;
  max-width: 400px;
  padding: 32px;
  width: 100%;
}

h1 {
  background: var(--kui-navigation-color-background);
  border-radius: 8px;
  margin: 0 0 8px;
  padding: 12px 16px;
}

label {
  font-weight: 600;
}

.error {
  color: var(--kui-color-text-danger);
  margin: 0;
}

.about {
  color: var(--kui-color-text-neutral-strong);
  font-size: 13px;
  margin: 0;
}
</style>
