import type { Operation } from '@millrace/history-checker'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { ClientWorkload } from '../../src/clients/workload.ts'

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
  const workload = new ClientWorkload({ onClientError: (error) => error.isWarning ?? troubles.push(error) })
  const { signal } = new AbortController()
  await workload.start({ bootstrap: cluster.bootstrap, connection: {}, seed: 1, nowUs: clock(), signal })
  const committed = (topic: string): number =>
    workload.recorder.history.filter((entry) => entry.topic === topic && entry.outcome === 'ok').length
  await expect.poll(() => committed('__transfers') > 50 && committed('__copies') > 0).toBe(true)
  const { violations, records } = await workload.check({ isWhole: true, healedUs: 0 })
  expect(violations).toEqual([])
  expect(records?.readProblem).toBeNull()
  expect(records?.work.filter(({ hasResumed }) => !hasResumed)).toEqual([])
  expect(troubles).toEqual([])
  expect(kindsOf(workload.recorder.history)).toEqual([
    'claim',
    'commit',
    'committed',
    'lookup',
    'poll',
    'send',
    'transaction',
  ])
  expect(records?.totals).toMatchObject({ lost: 0, doubled: 0, reordered: 0, unread: 0 })
  expect(records?.transactionTotals).toMatchObject({ lost: 0, doubled: 0, reordered: 0, unread: 0 })
  expect(records?.transactionTotals?.acknowledged).toBeGreaterThan(100)
  await workload.close()
})
