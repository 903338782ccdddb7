// Damages the log of a partition that has only one replica, and repairs the log with `millrace log repair`.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { flip, segmentFiles } from '../../src/harness/cluster/disk/log-files.ts'
import { CLI } from '../../src/harness/cluster/node-program.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'

const RECORDS = 30
const BROKEN = 12

let cluster: Cluster
let view: ClusterView
let node: ProcessNode

beforeAll(async () => {
  cluster = await startCluster(1)
  view = new ClusterView(cluster)
  node = cluster.node(1)
})

afterAll(() => cluster?.close())

interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

async function millrace(...args: string[]): Promise<Ended> {
  const child = spawn(process.execPath, [CLI, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  return { code: code as number | null, out, err }
}

const values = async (topic: string): Promise<string[]> => {
  const { out } = await millrace('consume', topic, '--until-end', '-b', cluster.bootstrap.join())
  return out.split('\n').filter((line) => line !== '')
}

/** Writes one batch for each record, stops the node, and inverts a byte of a batch. */
async function damaged(topic: string): Promise<string> {
  await view.createTopic(topic, [[1]])
  await waitFor('the log', 10_000, async () =>
    (await view.askNode(1, (wire) => wire.produce(topic, 'record 0'))).error === 0 ? true : null,
  )
  await view.askNode(1, async (wire) => {
    for (let at = 1; at < RECORDS; at++) await wire.produce(topic, `record ${at}`)
  })
  await node.kill('SIGTERM')
  const [path] = segmentFiles(node.data, topic, 0, '.log') as [string]
  flip(path, readFileSync(path).indexOf(`record ${BROKEN}`))
  return join(node.data, `${topic}-0`)
}

async function restart(): Promise<void> {
  await node.start()
  // Wait for the node to load the metadata, because it closes client connections until then.
  await waitFor('the metadata', 30_000, () => view.controller())
}

const whole = Array.from({ length: RECORDS }, (_, at) => `record ${at}`)
const rest = whole.filter((_, at) => at !== BROKEN)

describe('the only log of a partition', () => {
  it('loses no record but the damaged one in a repair', async () => {
    const directory = await damaged('orders')
    const tried = await millrace('log', 'repair', directory, '--dry-run')
    expect(tried).toEqual({
      code: 0,
      out: `orders-0 is damaged. A repair keeps all other records. The records at these offsets are lost: ${BROKEN}.\n`,
      err: expect.stringMatching(/^If the cluster has a bucket, it may have these records: add --config .*\n$/),
    })
    const { out } = await millrace('log', 'repair', '--yes', directory, '--json')
    expect(JSON.parse(out)).toMatchObject({ partition: 'orders-0', damaged: true, lost: [{ from: 12, to: 13 }] })
    await restart()
    await waitFor('a leader', 10_000, async () => ((await view.partition('orders')).leader === 1 ? true : null))
    expect(await values('orders')).toEqual(rest)
    await node.kill('SIGTERM')
    const again = await millrace('log', 'repair', '--yes', directory)
    expect(again).toEqual({ code: 0, out: 'Every record of orders-0 can be read. Nothing was changed.\n', err: '' })
    await restart()
  })

  it('is used again after a repair and an unclean election, if it was quarantined', async () => {
    const directory = await damaged('payments')
    // Delete the leader epoch checkpoint, so that the node scans the whole log when it starts.
    rmSync(join(directory, 'leader-epoch-checkpoint'))
    await restart()
    await waitFor('the quarantine', 10_000, async () =>
      (await view.partition('payments')).leader === -1 ? true : null,
    )
    const refused = await millrace('log', 'repair', '--yes', directory)
    expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('is in use by another process')])
    await node.kill('SIGTERM')
    const { code, out } = await millrace('log', 'repair', '--yes', directory)
    expect([code, out]).toEqual([0, expect.stringContaining('topic elect payments --partition 0 --unclean')])
    await restart()
    const at = ['-b', cluster.bootstrap.join()]
    const elected = await millrace('topic', 'elect', 'payments', '--partition', '0', '--unclean', '--yes', ...at)
    expect(elected).toEqual({ code: 0, out: 'Elected a leader of payments-0.\n', err: '' })
    expect(await values('payments')).toEqual(rest)
    expect((await view.askNode(1, (wire) => wire.produce('payments', 'later'))).error).toBe(0)
    await node.kill('SIGKILL')
    await restart()
    await waitFor('a leader', 10_000, async () => ((await view.partition('payments')).leader === 1 ? true : null))
    expect(await values('payments')).toEqual([...rest, 'later'])
  })

  it('is not repaired after a kill, because the journal may have records that it lacks', async () => {
    await node.kill('SIGKILL')
    const { code, err } = await millrace('log', 'repair', '--yes', join(node.data, 'orders-0'))
    expect([code, err]).toEqual([1, expect.stringContaining('was not closed cleanly')])
    await restart()
  })
})
