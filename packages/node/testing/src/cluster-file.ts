// Implements a test cluster's `apply` option.
import { MillraceError } from '@millrace/base'
import type { Admin } from '@millrace/client'
import type { ClusterFile } from '@millrace/operations'
import type { ClusterSecurity } from './cluster-security.ts'
import type { TestTopic } from './test-topics.ts'

type Topics = Readonly<Record<string, TestTopic>>

/**
 * Splits the `topics` option into topics to create, and topics from the cluster file that only need their records
 * added.
 */
export function splitTopics(
  topics: Topics,
  file: ClusterFile | null,
): { readonly own: Topics; readonly declared: readonly (readonly [string, TestTopic])[] } {
  const { own = [], declared = [] } = Object.groupBy(Object.entries(topics), ([name]) =>
    file?.topics.declared.has(name) ? 'declared' : 'own',
  )
  const conflict = declared.find(([, topic]) => Object.keys(topic).some((key) => key !== 'records'))
  if (conflict !== undefined)
    throw new MillraceError(
      'CONFIG_INVALID',
      `Topic ${conflict[0]} is configured by both of the options apply and topics.`,
      { fix: 'Give only its records in topics.' },
    )
  return { own: Object.fromEntries(own), declared }
}

/**
 * Applies a cluster file. The test cluster creates the file's users itself, so that `login` knows their passwords and
 * tests need no secrets.
 */
export async function applyFile(
  file: ClusterFile,
  admin: Admin,
  { security, registry }: { readonly security: ClusterSecurity; readonly registry: string },
): Promise<void> {
  const { applyCluster } = await import('@millrace/operations')
  for (const [user, { password }] of file.users.declared)
    await security.addUser(admin, user, password.read() ?? undefined)
  for (const { user } of file.applications) await security.addUser(admin, user)
  await applyCluster(file, { connection: security.superUser.connection, registry, skip: ['users'], development: true })
}
