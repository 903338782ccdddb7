// Tests that buckets of version 0.1, whose metadata has another encoding, stay usable.
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { expect, it, onTestFinished } from 'vitest'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { ClusterView } from '../../src/harness/cluster/cluster-view.ts'
import { CLI, MILLRACE } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { RELEASE_0_1, releasedProgram, releases, upgradeNode } from '../../src/harness/cluster/released-program.ts'

const TOPIC = 'orders'
const WAIT = { timeout: 60_000, interval: 500 }

function newBucket(): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-bucket-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return pathToFileURL(directory).href
}

/** Runs a command against the cluster. It rejects with the error output if the command fails. */
async function run({ bootstrap }: Cluster, args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)(process.execPath, [CLI, ...args, '--bootstrap', bootstrap.join(',')])
  running.child.stdin?.end(input)
  return (await running).stdout
}

/** Deletes the records before an offset, takes a restore point, and destroys the cluster. */
async function trimAndLose(cluster: Cluster, offset: number): Promise<void> {
  await run(cluster, ['topic', 'delete-records', '--yes', TOPIC, '--before', `offset:${offset}`])
  await run(cluster, ['backup', 'now'])
  await cluster.close()
}

it.runIf(releases.includes(RELEASE_0_1))(
  'a bucket that version 0.1 began, and an upgraded cluster continued, is restored',
  { timeout: 600_000 },
  async () => {
    const released = await releasedProgram(RELEASE_0_1)
    const url = newBucket()
    const start = async (program: NodeProgram): Promise<Cluster> => {
      const settings = [...FEW_INTERNAL_PARTITIONS, `remote.log.storage.url=${url}`]
      const cluster = await startCluster(1, settings, program)
      onTestFinished(() => cluster.close())
      return cluster
    }

    const old = await start(released)
    await new ClusterView(old).createTopic(TOPIC, [[1]], {})
    await run(old, ['produce', TOPIC], 'a\nb\nc\nd\n')
    await trimAndLose(old, 1)

    const upgraded = await start(released)
    await run(upgraded, ['restore', url, '--force'])
    await upgradeNode(upgraded, 1)
    await trimAndLose(upgraded, 2)

    const restored = await start(MILLRACE)
    await run(restored, ['restore', url, '--force'])
    expect((await readBack(restored.bootstrap, TOPIC, 0)).values).toEqual(['c', 'd'])
  },
)

it.runIf(releases.includes(RELEASE_0_1))(
  'a topic that was deleted under version 0.1 is undeleted after the upgrade',
  { timeout: 600_000 },
  async () => {
    const settings = [...FEW_INTERNAL_PARTITIONS, `remote.log.storage.url=${newBucket()}`]
    const cluster = await startCluster(1, settings, await releasedProgram(RELEASE_0_1))
    onTestFinished(() => cluster.close())
    await using client = createClient({ bootstrap: cluster.bootstrap, retryTimeoutMs: 120_000 })
    const { admin } = client
    await admin.createTopic({ name: TOPIC, partitions: 1 })
    await client.producer().sendAll([
      { topic: TOPIC, value: 'a' },
      { topic: TOPIC, value: 'b' },
      { topic: TOPIC, value: 'scheduled', scheduleId: 'reminder', deliverAfter: '1d' },
    ])
    await admin.groups.alterOffsets('billing', [{ topic: TOPIC, partition: 0, offset: 2 }])
    await admin.shareGroups.alterOffsets('payments', [{ topic: TOPIC, partition: 0, offset: 1 }])
    await admin.backUpCluster()
    await admin.deleteTopic(TOPIC)
    await expect(admin.undeleteTopic(TOPIC)).rejects.toMatchObject({ fix: 'Upgrade it.' })
    await upgradeNode(cluster, 1)
    expect(await admin.undeleteTopic(TOPIC)).toMatchObject({ isComplete: false, companions: ['__scheduled.orders'] })
    expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 2 }])
    await expect.poll(() => admin.shareGroups.offsets('payments'), WAIT).toMatchObject([{ offset: 1 }])
    await run(cluster, ['scheduled', 'release', '--yes', TOPIC, 'reminder'])
    await expect.poll(() => run(cluster, ['consume', TOPIC, '--until-end']), WAIT).toMatch(/a\n.*b\n.*scheduled\n$/)
  },
)
