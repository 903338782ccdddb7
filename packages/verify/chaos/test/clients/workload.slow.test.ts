import { checkHistory, checkLedger, type Operation } from '@millrace/history-checker'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { createWorkload } from '../../src/clients/workload.ts'

function clock(): () => number {
  const since = performance.now()
  return () => Math.round((performance.now() - since) * 1_000)
}

/** The kinds of operations that have succeeded. */
function kindsOf(history: readonly Operation[]): readonly string[] {
  return [...new Set(history.filter(({ outcome }) => outcome === 'ok').map(({ kind }) => kind))].toSorted()
}

test('the clients of a healthy cluster see no contradiction, and find everything again at the end', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const troubles: unknown[] = []
  const workload = createWorkload({
    bootstrap: cluster.bootstrap,
    seed: 1,
    nowUs: clock(),
    onClientError: (reportError) => troubles.push(reportError),
  })
  await workload.start()
  await expect
    .poll(() => workload.ledger.transactions.filter(({ outcome }) => outcome === 'committed').length)
    .toBeGreaterThan(50)
  await workload.quiesce()
  await workload.readAll(30_000)
  expect(troubles).toEqual([])
  expect(kindsOf(workload.history)).toEqual(['claim', 'commit', 'committed', 'lookup', 'poll', 'send', 'transaction'])
  expect(checkHistory(workload.history)).toEqual([])
  expect(workload.ledger.finalLogs.some(({ topic, values }) => topic === '__copies' && values.length > 0)).toBe(true)
  expect(checkLedger(workload.ledger)).toEqual([])
  await workload.close()
})
