<script setup lang="ts">
// Previews a rollback with its warnings, and makes it.
import { AxiosError } from 'axios'
import { computed, ref, shallowRef } from 'vue'
import { adminAPI, messageOf, statusOf, type Page } from '@/api/client'
import ChangeList from '@/components/changes/ChangeList.vue'
import { effectHeader, type Changes } from '@/components/changes/changes'
import type { Revision } from '@/components/changes/history'
import { describeRevision } from '@/components/changes/words'
import { useDialogFocus } from '@/composables/useDialogFocus'
import { useNotify } from '@/composables/useNotify'
import { plural } from '@/format'
import { countAfter, latestChanges, undoneAfter } from './later'

/** The revision to return to, or with alone the only one to undo. */
interface Rollback {
  revision: number
  alone: boolean
  skip_consumers?: boolean
  /** Also undoes the revisions that changed only consumers. */
  include_consumers?: boolean
}
interface Preview extends Rollback, Changes {
  head: number
  /** The first of the operators' changes that are undone, if there are several. */
  first_undone: number | null
  /** The later revisions that stay, because they changed only consumers. */
  kept_revisions: number[]
  /** Why the rollback would fail. */
  refusal: string | null
  warnings: string[]
  problems?: Array<{ text: string }>
}

const props = defineProps<{
  /** Whether the rollback covers all workspaces. */
  global: boolean
}>()
const emit = defineEmits<{ done: [], outdated: [] }>()

const { done, failed } = useNotify()
const preview = ref<Preview>()
/** The preview of undoing only the first change, if nothing later depends on it. */
const firstAlone = ref<Preview>()
const latest = ref<Page<Revision>>({ data: [] })
const mostListed = 5
const later = computed(() => undoneAfter(latest.value, preview.value?.revision ?? 0, preview.value?.include_consumers))
const restoring = ref(false)
/** The rollback whose preview is awaited. Meanwhile the dialog shows the preview of other options, which must not be carried out. */
const requested = shallowRef<Rollback>()
const warnings = computed(() => [...preview.value?.warnings ?? [], ...(preview.value?.problems ?? []).map((p) => p.text)])

const optionsOf = ({ alone, skip_consumers = false, include_consumers = false }: Rollback) => ({ alone, skip_consumers, include_consumers })

function fetchPreview(rollback: Rollback) {
  return adminAPI.get<Preview>(`history/${rollback.revision}/preview`, { global: props.global, headers: effectHeader, params: optionsOf(rollback) })
}

async function fetchFirstAlone(p: Preview) {
  if (p.first_undone === null) {
    return undefined
  }
  const first = await fetchPreview({ ...p, revision: p.first_undone, alone: true }).catch(() => undefined)
  return first?.changes && !first.refusal ? first : undefined
}

async function open(rollback: Rollback) {
  requested.value = rollback
  try {
    const p = await fetchPreview(rollback)
    const first = await fetchFirstAlone(p)
    const changes = p.alone ? latest.value : await latestChanges()
    if (requested.value === rollback) {
      firstAlone.value = first
      latest.value = changes
      preview.value = p
      requested.value = undefined
    }
  } catch (failure) {
    if (requested.value === rollback) {
      close()
    }
    const hasChangedSince = rollback.alone && statusOf(failure) === 409
    failed(hasChangedSince ? `${messageOf(failure)}. Undo the later change first.` : messageOf(failure))
  }
}

function close() {
  requested.value = undefined
  preview.value = undefined
}

defineExpose({ open })
useDialogFocus(() => !!preview.value)

function undoFirstAlone() {
  preview.value = firstAlone.value
  firstAlone.value = undefined
}

async function restore() {
  const p = preview.value
  if (!p) {
    return
  }
  restoring.value = true
  try {
    // Send the previewed head, so that later changes are not reverted unseen.
    await adminAPI.post(`history/${p.revision}/restore`, { head: p.head, ...optionsOf(p) }, { global: props.global })
    done(p.alone ? `Undid revision ${p.revision}.` : `Rolled back to revision ${p.revision}.`)
    close()
    emit('done')
  } catch (failure) {
    if (failure instanceof AxiosError && failure.response?.status === 409 && messageOf(failure).startsWith('head:')) {
      emit('outdated')
      await open(p)
      failed('Rollback canceled: the configuration changed after the preview. Review the changes again.')
    } else {
      failed(messageOf(failure))
    }
  } finally {
    restoring.value = false
  }
}
</script>

<template>
  <KModal
    action-button-appearance="danger"
    :action-button-disabled="restoring || !!requested || !preview?.changes || !!preview.refusal"
    :action-button-text="preview?.alone ? 'Undo' : 'Roll back'"
    max-width="900px"
    :title="`${preview?.alone ? 'Undo' : 'Roll back to'} revision ${preview?.revision ?? ''}?`"
    :visible="!!preview"
    @cancel="close"
    @proceed="restore"
  >
    <div
      v-if="preview"
      class="review"
    >
      <KAlert
        v-if="preview.refusal"
        appearance="danger"
        data-testid="rollback-refusal"
        :message="preview.refusal"
      />
      <KAlert
        v-if="warnings.length"
        appearance="warning"
        data-testid="rollback-warnings"
      >
        <ul>
          <li
            v-for="warning in warnings"
            :key="warning"
          >
            {{ warning }}
          </li>
        </ul>
      </KAlert>
      <div
        v-if="!preview.alone"
        data-testid="rollback-later"
      >
        <p>
          <b>This keeps revision {{ preview.revision }}, and undoes {{ countAfter(latest, preview.revision, preview.include_consumers) }}</b>{{
            preview.skip_consumers ? ', except what belongs to consumers' : '' }}:
        </p>
        <ul>
          <li
            v-for="r in later.slice(0, mostListed)"
            :key="r.revision"
          >
            Revision {{ r.revision }}: {{ describeRevision(r) }}
          </li>
          <li v-if="later.length > mostListed">and earlier ones</li>
        </ul>
      </div>
      <p
        v-if="preview.kept_revisions.length"
        data-testid="rollback-kept"
      >
        It also keeps {{ plural(preview.kept_revisions.length, 'later change') }} of consumers, such as sign-ups and revocations.
      </p>
      <p v-if="firstAlone">
        <KButton
          appearance="secondary"
          data-testid="rollback-only-first"
          :disabled="!!requested"
          size="small"
          @click="undoFirstAlone"
        >
          Undo only revision {{ firstAlone.revision }}
        </KButton>
      </p>
      <KCheckbox
        data-testid="rollback-skip-consumers"
        label="Skip consumers, their groups and what belongs to them"
        :model-value="!!preview.skip_consumers"
        @update:model-value="(skip: boolean) => preview && open({ ...preview, skip_consumers: skip, include_consumers: false })"
      />
      <KCheckbox
        v-if="preview.kept_revisions.length || (preview.include_consumers && !preview.alone)"
        data-testid="rollback-include-consumers"
        label="Also undo sign-ups, revocations and other changes of consumers"
        :model-value="!!preview.include_consumers"
        @update:model-value="(include: boolean) => preview && open({ ...preview, include_consumers: include, skip_consumers: false })"
      />
      <p>These changes become a new revision:</p>
      <ChangeList
        :effect="preview.effect"
        :entities="preview.entities"
        :impact="preview.impact"
        :total="preview.changes"
      />
    </div>
  </KModal>
</template>

<style scoped>
.review {
  display: grid;
  gap: 12px;
}

p {
  margin: 0;
}

ul {
  margin: 0;
  overflow-wrap: anywhere;
  padding-left: 20px;
}
</style>
