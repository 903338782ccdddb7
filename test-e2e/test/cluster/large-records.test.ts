import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createClient } from '@millrace/client'
import { expect, it } from 'vitest'
import { hasKcat } from '../../src/harness/cluster/clients/writers.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, replicatedOn } from '../../src/harness/cluster/local-cluster.ts'
import { MemoryCgroup, whyNoMemoryCgroup } from '../../src/harness/cluster/memory-cgroup.ts'
import { MILLRACE } from '../../src/harness/cluster/node-program.ts'

const MIB = 2 ** 20

it.skipIf(whyNoMemoryCgroup() !== null || !hasKcat).each([
  { readers: 12, bytes: 50_000_000, nodes: 1 },
  { readers: 40, bytes: 10_000_000, nodes: 1 },
  { readers: 12, bytes: 50_000_000, nodes: 3 },
])(
  '$nodes nodes of 512 MiB serve $readers readers of records of $bytes bytes',
  { timeout: 300_000 },
  async ({ readers, bytes, nodes }) => {
    await using cleanup = new AsyncDisposableStack()
    const cluster = await prepareCluster(nodes, [...FEW_INTERNAL_PARTITIONS, ...replicatedOn(nodes)])
    const cgroups = cluster.nodes.map((node) => {
      const cgroup = cleanup.adopt(new MemoryCgroup(512 * MIB), (each) => each.remove())
      node.program = cgroup.confine(MILLRACE)
      return cgroup
    })
    cleanup.defer(() => cluster.close())
    await cluster.startAll()
    const client = cleanup.use(createClient({ bootstrap: cluster.bootstrap }))
    await client.admin.createTopic({ name: 'large', partitions: 1, configs: { 'max.message.bytes': '60000000' } })
    const file = join(cluster.directory, 'value')
    writeFileSync(file, randomBytes(bytes))
    const options = ['-b', String(cluster.bootstrap), '-t', 'large', '-X', 'message.max.bytes=60000000']
    const kcat = async (...args: string[]) => (await promisify(execFile)('kcat', [...options, ...args])).stdout

    for (let record = 0; record < 3; record++) await kcat('-P', file)
    const read = await Promise.all(Array.from({ length: readers }, () => kcat('-C', '-e', '-q', '-f', '%S ')))

    expect(new Set(read)).toEqual(new Set([`${bytes} `.repeat(3)]))
    const work = (group: string) =>
      new Promise<number | undefined>((resolve, reject) => {
        const queue = client.queue({ group, topics: ['large'] })
        queue.run(({ value }) => resolve(value?.length)).catch(reject)
      })
    const delivered = await Promise.all(Array.from({ length: readers }, (_, group) => work(`queue-${group}`)))
    expect(new Set(delivered)).toEqual(new Set([bytes]))
    expect(cgroups.map(({ oomKills }) => oomKills)).toEqual(cgroups.map(() => 0))
    process.stdout.write(`peak memory: ${cgroups.map(({ peakBytes }) => Math.round(peakBytes / MIB)).join(', ')} MiB\n`)
  },
)
