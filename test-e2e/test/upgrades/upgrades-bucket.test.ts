// Tests which version can restore a cluster from its bucket, before and after the finalization of an upgrade.
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { createClient } from '@millrace/client'
import { NEWEST_LEVEL } from '@millrace/metadata'
import { expect, it, onTestFinished } from 'vitest'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { ClusterView } from '../../src/harness/cluster/cluster-view.ts'
import { CLI, MILLRACE, type NodeProgram } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, ProcessCluster } from '../../src/harness/cluster/process-cluster.ts'
import { RELEASE_0_1, releasedProgram, releases, upgradeNode } from '../../src/harness/cluster/released-program.ts'

const TOPIC = 'orders'
const UNFINALIZED = 'finalize.new.cluster=false'
const WAIT = { timeout: 60_000, interval: 500 }

function newBucket(): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-bucket-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return pathToFileURL(directory).href
}

/** Runs a command against the cluster. It rejects with the error output if the command fails. */
async function run({ bootstrap }: ProcessCluster, args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)(process.execPath, [CLI, ...args, '--bootstrap', bootstrap.join(',')])
  running.child.stdin?.end(input)
  return (await running).stdout
}

/** Deletes the records before an offset, takes a restore point, and destroys the cluster. */
async function trimAndLose(cluster: ProcessCluster, offset: number): Promise<void> {
  await run(cluster, ['topic', 'delete-records', '--yes', TOPIC, '--before', `offset:${offset}`])
  await run(cluster, ['backup', 'now'])
  await cluster.stop()
}

it.runIf(releases.includes(RELEASE_0_1))(
  'version 0.1 can restore from the bucket of an upgraded cluster until that is finalized',
  { timeout: 600_000 },
  async () => {
    const released = await releasedProgram(RELEASE_0_1)
    const url = newBucket()
    const start = async (program: NodeProgram, ...lines: readonly string[]): Promise<ProcessCluster> => {
      const settings = [...FEW_INTERNAL_PARTITIONS, `remote.log.storage.url=${url}`, ...lines]
      const cluster = await ProcessCluster.start(1, settings, program)
      onTestFinished(() => cluster.stop())
      return cluster
    }
    const restore = async (cluster: ProcessCluster): Promise<readonly string[]> => {
      await run(cluster, ['restore', url, '--force'])
      return (await readBack(cluster.bootstrap, TOPIC, 0)).values
    }

    const upgraded = await start(released)
    await new ClusterView(upgraded).createTopic(TOPIC, [[1]], {})
    await run(upgraded, ['produce', TOPIC], 'a\nb\n')
    await upgradeNode(upgraded, 1)
    await run(upgraded, ['produce', TOPIC], 'c\nd\n')
    await trimAndLose(upgraded, 1)

    const finalized = await start(released)
    expect(await restore(finalized)).toEqual(['b', 'c', 'd'])
    await upgradeNode(finalized, 1)
    expect(await run(finalized, ['cluster', 'finalize', '--yes'])).toContain(`from 5 to ${NEWEST_LEVEL}`)
    await run(finalized, ['topic', 'alter', TOPIC, '--config', 'retention.ms=86400000', '--yes'])
    await trimAndLose(finalized, 2)

    // The old release cannot read the restore point taken after finalization. It must report that, instead of silently
    // falling back to an older restore point.
    const outdated = await start(released)
    await expect(restore(outdated)).rejects.toThrow('This release cannot read')
    await outdated.stop()

    const unfinalized = await start(MILLRACE, UNFINALIZED)
    expect(await restore(unfinalized)).toEqual(['c', 'd'])
    const node = unfinalized.node(1)
    await node.kill('SIGTERM')
    // Remove the new setting, because the release refuses to start with an unknown setting.
    writeFileSync(node.configFile, readFileSync(node.configFile, 'utf8').replace(UNFINALIZED, ''))
    node.start(released)
    await unfinalized.startAll()
    expect((await readBack(unfinalized.bootstrap, TOPIC, 0)).values).toEqual(['c', 'd'])
  },
)

it.runIf(releases.includes(RELEASE_0_1))(
  'a topic that was deleted under version 0.1 is undeleted after the finalization',
  { timeout: 600_000 },
  async () => {
    const settings = [...FEW_INTERNAL_PARTITIONS, `remote.log.storage.url=${newBucket()}`]
    const cluster = await ProcessCluster.start(1, settings, await releasedProgram(RELEASE_0_1))
    onTestFinished(() => cluster.stop())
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
    await run(cluster, ['topic', 'delete', '--yes', TOPIC])
    await expect(admin.undeleteTopic(TOPIC)).rejects.toMatchObject({ fix: 'Upgrade it.' })
    await upgradeNode(cluster, 1)
    await expect(admin.undeleteTopic(TOPIC)).rejects.toThrow('finalized')
    await run(cluster, ['cluster', 'finalize', '--yes'])
    expect(await admin.undeleteTopic(TOPIC)).toMatchObject({ isComplete: false, companions: ['__scheduled.orders'] })
    expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 2 }])
    await expect.poll(() => admin.shareGroups.offsets('payments'), WAIT).toMatchObject([{ offset: 1 }])
    await run(cluster, ['scheduled', 'release', '--yes', TOPIC, 'reminder'])
    await expect.poll(() => run(cluster, ['consume', TOPIC, '--until-end']), WAIT).toMatch(/a\n.*b\n.*scheduled\n$/)
  },
)
