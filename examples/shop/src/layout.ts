// The services of the shop. Their topics, users and ACLs are in cluster.yaml.
import { join } from 'node:path'
import type { Application } from '@millrace/client'
import { loadClusterFile } from 'millrace'

export const CLUSTER_FILE = join(import.meta.dirname, 'cluster.yaml')
const { topics, applications } = await loadClusterFile(CLUSTER_FILE)

export const TOPICS = Array.from(topics.declared, ([name, { configs }]) => ({
  name,
  isCompacted: configs?.get('cleanup.policy')?.value === 'compact',
}))
export const APPLICATIONS = applications

export type Service = 'checkout' | 'customers' | 'revenue' | 'reports' | 'billing' | 'emails'
/** The long-running services. Each has its own process. */
export const SERVICE_NAMES: readonly Service[] = ['checkout', 'customers', 'revenue', 'reports', 'billing', 'emails']

/** The support tool, which runs on demand instead of as a permanent process. */
export const SUPPORT = applications.find(({ user }) => user === 'support') as Application
