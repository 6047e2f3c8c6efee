<script setup lang="ts">
import type { Values } from '@/api/schemas'
import { splitTags, type FormField } from '@/components/records/records'
import RecordTable from '@/components/records/RecordTable.vue'

defineProps<{ consumer: string }>()

const fields: FormField[] = [
  {
    name: 'subject_name',
    label: 'Subject name',
    required: true,
    description: 'A subject alternative name, or the common name of a certificate that has none.',
  },
  { name: 'ca_certificate', label: 'CA certificate ID', description: 'The CA that the certificate must chain to. Leave empty for any CA of the plugin.' },
  { name: 'tags', label: 'Tags', description: 'Comma-separated.' },
]
const decode = (record: Values) => ({ ...record, ca_certificate: (record.ca_certificate as Values | null)?.id })
const encode = (values: Values) => ({
  ...values, ca_certificate: values.ca_certificate ? { id: values.ca_certificate } : null, tags: splitTags(String(values.tags ?? '')),
})
</script>

<template>
  <RecordTable
    area="entities"
    :decode="decode"
    delete-warning="It will no longer map certificates to this consumer."
    :encode="encode"
    :fields="fields"
    noun="mTLS credential"
    :path="`consumers/${encodeURIComponent(consumer)}/mtls-auth`"
  />
</template>
