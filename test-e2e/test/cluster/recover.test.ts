// Tests `millrace cluster recover` on real nodes. The simulator's scenario `recovery` covers stale survivors and crashes.
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { type Client, createClient, text } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { MAIN } from '../../src/harness/cluster/node-program.ts'

const TIMEOUT_MS = 240_000
const VALUES = Array.from({ length: 20 }, (_, at) => `order ${at}`)

function recover(node: { configFile: string }, ...flags: string[]) {
  const args = [MAIN, 'cluster', 'recover', '--config', node.configFile, ...flags]
  return spawnSync(process.execPath, args, { encoding: 'utf8' })
}

async function write(client: Client, topic: string, assignments: number[][]): Promise<void> {
  await client.admin.createTopic({ name: topic, assignments })
  await client.producer().sendAll(VALUES.map((value) => ({ topic, partition: 0, value })))
}

async function read(client: Client, topic: string): Promise<unknown[]> {
  const values = []
  for await (const { value } of client.consumer({ assign: [{ topic, from: 'earliest' }], until: 'end', value: text }))
    values.push(value)
  return values
}

describe('cluster recover', () => {
  it(
    'refuses until the others are gone, keeps all data, and turns a former voter away',
    { timeout: TIMEOUT_MS },
    async () => {
      await using cluster = await startCluster(3, FEW_INTERNAL_PARTITIONS)
      const [n1, n2, n3] = [cluster.node(1), cluster.node(2), cluster.node(3)]
      {
        await using client = createClient({ bootstrap: cluster.bootstrap })
        await write(client, 'orders', [[1, 2, 3]])
        await write(client, 'scratch', [[1]])
        await client.admin.groups.alterOffsets('halfway', [{ topic: 'orders', partition: 0, offset: 7 }])
        await client.admin.groups.alterOffsets('done', [{ topic: 'orders', partition: 0, offset: VALUES.length }])
      }
      expect(recover(n3, '--yes').stderr).toMatch(/in use/)
      await Promise.all(cluster.nodes.map((node) => node.kill()))
      n1.launch()
      await waitFor(
        'node 1 answers',
        60_000,
        () => recover(n3, '--dry-run').stderr.includes('Node 1 of this cluster is running') || null,
      )
      await n1.kill()
      await n2.wipe()
      n2.launch()

      const plan = recover(n3, '--dry-run')
      expect(plan.stdout).toMatch(/orders +0 +in sync as of 2\d{3}-/)
      expect(plan.stdout).toMatch(/scratch +0 +no copy/)
      expect(plan.stdout).toContain('Transactions may be partial, and removed users')
      expect(recover(n3, '--yes').stderr).toMatch(/scratch-0: this node has no copy[^]*--allow-missing/)
      expect(recover(n3, '--allow-missing').stderr).toContain('add --yes')
      const outcome = JSON.parse(recover(n3, '--allow-missing', '--yes', '--json').stdout)
      expect(outcome.plan.lostNodes).toEqual([1, 2])
      expect(recover(n3, '--yes').stderr).toContain('needs no recovery')

      await n3.start()
      const before = readdirSync(n1.data)
      n1.launch()
      expect(await n1.ended()).not.toBe(0)
      expect(n1.output().join()).toContain('The cluster of this node was replaced')
      expect(readdirSync(n1.data)).toEqual(expect.arrayContaining(before.filter((name) => /-\d+$/.test(name))))
      await n1.wipe()
      await cluster.startAll()

      await using client = createClient({ bootstrap: cluster.bootstrap })
      expect((await client.admin.describeCluster()).clusterId).toBe(outcome.newClusterId)
      expect(await read(client, 'orders')).toEqual(VALUES)
      expect(await read(client, 'scratch')).toEqual([])
      const end = VALUES.length + RESTORE_OFFSET_GAP
      expect(await client.admin.groups.offsets('halfway')).toMatchObject([{ offset: 7 }])
      expect(await client.admin.groups.offsets('done')).toMatchObject([{ offset: end }])
      expect(await client.producer().send({ topic: 'orders', value: 'next' })).toMatchObject({ offset: end })
      await waitFor(
        'all nodes vote',
        60_000,
        async () => (await client.admin.quorum.describe()).voters.length === 3 || null,
      )
    },
  )

  it('keeps a topic that is newer than the metadata log', { timeout: TIMEOUT_MS }, async () => {
    await using cluster = await startCluster(3, FEW_INTERNAL_PARTITIONS)
    const survivor = cluster.node(1)
    const [metadata, older] = [join(survivor.data, '__cluster_metadata'), join(cluster.directory, 'older')]
    await survivor.stop()
    cpSync(metadata, older, { recursive: true })
    await cluster.startAll()
    {
      await using client = createClient({ bootstrap: cluster.bootstrap })
      await write(client, 'orders', [[1, 2, 3]])
    }
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    rmSync(metadata, { recursive: true })
    cpSync(older, metadata, { recursive: true })
    expect(recover(survivor, '--yes').stdout).toMatch(/orders +0 +behind[^]*orders is newer than this node's metadata/)
    await survivor.start()
    await using client = createClient({ bootstrap: cluster.bootstrap.slice(0, 1) })
    expect(await read(client, 'orders')).toEqual(VALUES)
  })
})
