import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json, text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { count, streams } from '../../../src/index.ts'

/** Starts an application, and lets it count ten rides. */
async function startTally() {
  const cluster = await createTestCluster({ tieredStorage: true, topics: { rides: {}, totals: {} }, timeoutMs: 40_000 })
  const stateDir = mkdtempSync(join(tmpdir(), 'tally-'))
  onTestFinished(() => cluster.close().finally(() => rmSync(stateDir, { recursive: true, force: true })))
  const app = streams('tally')
  app.stream('rides', { key: text, value: text }).aggregate('rides', { n: count() }).to('totals', json())
  const run = async () => {
    const started = await app.run({ ...cluster.connection, stateDir })
    onTestFinished(() => started.close().catch(() => {}))
    return started
  }
  const ride = (length: number) =>
    cluster.send(
      'rides',
      Array.from({ length }, () => ({ key: 'ada', value: 'ride' })),
    )
  const total = async () => {
    await cluster.caughtUp('tally')
    return (await cluster.records('totals', { value: json<{ n: number }>() })).at(-1)?.value?.n
  }
  const worker = await run()
  await ride(10)
  await cluster.records('totals', { count: 10 })
  return { cluster, admin: cluster.client.admin, worker, run, ride, total }
}

const POLL = { timeout: 40_000 }

it.each(['rides', 'totals', 'tally-rides-changelog'])('a worker continues when %s is undeleted', async (topic) => {
  const { admin, ride, total } = await startTally()
  await admin.backUpAndDeleteTopic(topic)
  if (topic !== 'rides') await ride(3)
  // Wait longer than the three seconds after which clients give up on a missing topic.
  await new Promise((resolve) => setTimeout(resolve, 5000))
  await admin.undeleteTopic(topic)
  if (topic === 'rides') await ride(3)
  await expect.poll(total, POLL).toBe(13)
})

it('a worker continues although its input has lost records that it has counted', async () => {
  const { admin, ride, total } = await startTally()
  await admin.backUpCluster()
  await ride(2)
  await expect.poll(total, POLL).toBe(12)
  await admin.deleteTopic('rides', { skipBackup: true })
  await admin.undeleteTopic('rides')
  await ride(3)
  await expect.poll(total, POLL).toBe(15)
})

it('the advice for an input that was replaced by its copy counts each record once', async () => {
  const { admin, worker, run, ride, total } = await startTally()
  await worker.close()
  await admin.backUpAndDeleteTopic('rides')
  await admin.restoreTopic('rides')
  await ride(3)
  await expect((await run()).finished).rejects.toMatchObject({
    fix: expect.stringContaining('set the group to offset 10'),
  })
  await admin.groups.alterOffsets('tally', [{ topic: 'rides', partition: 0, offset: 10 }])
  await run()
  await expect.poll(total, POLL).toBe(13)
})
