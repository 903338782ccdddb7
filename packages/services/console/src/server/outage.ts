import { type ClusterView, hasController } from '@millrace/diagnostics'
import { PageError } from '../pages/page.ts'

/** How long a page waits for a cluster that is known to be down. Its requests would retry for much longer. */
const PATIENCE_MS = 5_000

/** Waits for what a page reads. Rejects with the outage instead, if the cluster has one and the page is late. */
export async function unlessDown<T>(watch: ClusterView, reading: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = setInterval(() => {
    const outage = describeOutage(watch)
    if (outage !== null) late.reject(new PageError(503, outage, 'Check that its nodes are running: millrace doctor'))
  }, PATIENCE_MS)
  try {
    return await Promise.race([reading, late.promise])
  } finally {
    clearInterval(timer)
  }
}

function describeOutage({ problem, snapshot }: ClusterView): string | null {
  if (problem !== null) return 'The cluster cannot be reached.'
  if (snapshot === null) return null
  if (!hasController(snapshot)) return 'The cluster has no active controller.'
  return snapshot.brokers.some(({ isSilent }) => isSilent === true) ? 'A broker does not respond.' : null
}
