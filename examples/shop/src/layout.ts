// The topics of the shop, and what each service does with them. `aclsFor` turns each application into its ACLs.
import type { Application, NewTopic } from '@millrace/client'

const COMPACTED = { 'cleanup.policy': 'compact' }
/** Invoices stay in the bucket forever. They leave the brokers' disks within seconds, so that a short run shows it. */
const TIERED = {
  'remote.storage.enable': 'true',
  'retention.ms': '-1',
  'local.retention.ms': '10000',
  'segment.ms': '10000',
}

export const TOPICS: readonly NewTopic[] = [
  { name: 'customers', partitions: 1, configs: COMPACTED },
  { name: 'orders', partitions: 2 },
  { name: 'revenue', partitions: 1, configs: COMPACTED },
  { name: 'reminders', partitions: 1 },
  { name: 'invoices', partitions: 2, configs: TIERED },
  { name: 'emails', partitions: 1 },
  { name: 'emails.dead', partitions: 1 },
]

/** The services that run all the time, each as a process. */
export const SERVICES = {
  checkout: { user: 'checkout', kind: 'producer', topics: ['orders'] },
  customers: { user: 'customers', kind: 'connector', group: 'customers-worker', outputs: ['customers'] },
  revenue: {
    user: 'revenue',
    kind: 'streams',
    name: 'revenue',
    topics: ['orders', 'customers'],
    outputs: ['revenue', 'reminders'],
  },
  reports: { user: 'reports', kind: 'connector', group: 'reports-worker', name: 'reports', topics: ['revenue'] },
  billing: {
    user: 'billing',
    kind: 'consumer',
    topics: ['orders'],
    outputs: ['invoices', 'emails'],
    group: 'billing',
    transactionalId: 'billing-1',
  },
  emails: { user: 'emails', kind: 'queue', topics: ['emails'], group: 'emails', deadLetterTopic: 'emails.dead' },
} as const satisfies Record<string, Application>

export type Service = keyof typeof SERVICES
export const SERVICE_NAMES = Object.keys(SERVICES) as readonly Service[]

/** Runs on demand. */
export const SUPPORT: Application = {
  user: 'support',
  kind: 'send-back',
  topics: ['emails'],
  deadLetterTopic: 'emails.dead',
}

export const APPLICATIONS: readonly Application[] = [...Object.values(SERVICES), SUPPORT]
