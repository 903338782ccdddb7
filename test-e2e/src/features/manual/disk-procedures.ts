// Procedures for restarts, and for disks and logs that are added, lost, full or damaged.
import { appendFileSync, cpSync, readFileSync, renameSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { flip, segmentFiles } from '../../harness/cluster/disk/log-files.ts'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { mountSmall, unmountSmall } from '../../harness/cluster/disk/mounted-disk.ts'
import { type Procedure, voters } from './procedure.ts'
import { TOPIC } from './site.ts'

export const DISKS: readonly Procedure[] = [
  {
    name: 'replace a disk',
    run: async (site) => {
      await site.stop(1)
      rmSync(site.node(1).data, { recursive: true })
      await site.start(1)
      await site.whole()
      // The node's controller must replicate the metadata before it becomes a voter again.
      await waitFor('three voters', 60_000, async () => ((await voters(site)).length === 3 ? true : null))
      expect(await voters(site)).toEqual([1, 2, 3])
    },
  },
  {
    name: 'restore a log directory from a backup',
    follows: true,
    run: async (site) => {
      const { data } = site.node(1)
      await site.stop(1)
      cpSync(data, `${data}-backup`, { recursive: true })
      await site.start(1)
      await site.whole()
      await site.more()
      await site.stop(1)
      rmSync(data, { recursive: true })
      renameSync(`${data}-backup`, data)
      await site.start(1)
      await site.whole()
    },
  },
  {
    name: 'give up a log directory',
    follows: true,
    run: async (site) => {
      const { data } = site.node(1)
      await site.stop(1)
      site.set(1, 'log.dirs', `${data},${data}-2`)
      await site.start(1)
      await site.client.admin.createTopic({ name: 'spread', partitions: 6, replicationFactor: 3 })
      await site.whole('spread')
      await site.stop(1)
      site.set(1, 'log.dirs', data)
      rmSync(`${data}-2`, { recursive: true })
      await site.start(1)
      await site.whole('spread')
      await site.whole()
    },
  },
  {
    name: 'repair a damaged log without a copy',
    follows: true,
    run: async (site) => {
      const { data } = site.node(3)
      await site.view.createTopic('alone', [[3]])
      const values = Array.from({ length: 20 }, (_, at) => `record ${at}`)
      const producer = site.client.producer()
      for (const value of values) await producer.send({ topic: 'alone', value })
      await site.stop(3)
      const [file = ''] = segmentFiles(data, 'alone', 0, '.log')
      flip(file, readFileSync(file).indexOf('record 7'))
      await site.run('failures', 'millrace log repair', { 'DATA/orders-0': join(data, 'alone-0') })
      await site.start(3)
      await site.whole()
      await site.run('failures', 'millrace topic elect orders', { orders: 'alone' })
      const { values: read } = await readBack(site.cluster.bootstrap, 'alone', 0)
      expect(read).toEqual(values.filter((value) => value !== 'record 7'))
    },
  },
  {
    name: 'accept the loss of a partition whose only disk is lost',
    follows: true,
    run: async (site) => {
      await site.view.createTopic('single', [[3]])
      const producer = site.client.producer()
      await producer.send({ topic: 'single', value: 'lost' })
      await site.stop(3)
      rmSync(site.node(3).data, { recursive: true })
      await site.start(3)
      await site.whole()
      await site.run('failures', 'millrace topic elect orders', { orders: 'single' })
      await producer.send({ topic: 'single', value: 'after' })
      expect((await readBack(site.cluster.bootstrap, 'single', 0)).values).toEqual(['after'])
    },
  },
  {
    name: 'add a log directory, also as the first one',
    follows: true,
    run: async (site) => {
      const { data } = site.node(1)
      await site.stop(1)
      site.set(1, 'log.dirs', `${data}-new,${data}`)
      await site.start(1)
      await site.whole()
    },
  },
  {
    name: 'make room on a full disk',
    follows: true,
    run: async (site, context) => {
      const { data } = site.node(1)
      const small = `${data}-small`
      const refusal = mountSmall(small, 250)
      if (refusal !== null) context.skip(`cannot create a small file system: ${refusal}`)
      try {
        await site.stop(1)
        site.set(1, 'log.dirs', small)
        await site.start(1)
        await site.whole()
        const other = join(small, 'of-another-program')
        // Fill the disk in chunks and leave a little space, because the node is writing to it too.
        const free = (): number => statfsSync(small).bavail * statfsSync(small).bsize
        do appendFileSync(other, new Uint8Array(500_000))
        while (free() > 10_000_000)
        await waitFor('others that lead', 60_000, async () => {
          const { partitions } = await site.client.admin.describeTopic(TOPIC)
          return partitions.every(({ leader, isr }) => leader !== 1 && !isr.includes(1)) ? true : null
        })
        await site.more()
        rmSync(other)
        await site.whole()
      } finally {
        await site.node(1).kill('SIGKILL')
        unmountSmall(small)
      }
    },
  },
]

export const RESTARTS: readonly Procedure[] = [
  {
    name: 'restart one node after the other, as in an upgrade',
    run: (site) => site.rollingRestart(),
  },
  {
    name: 'change flush.mode, and change it back',
    follows: true,
    run: async (site) => {
      for (const mode of ['pagecache', 'fsync']) {
        for (const { id } of site.cluster.nodes) site.set(id, 'flush.mode', mode)
        await site.restartInTurn()
      }
    },
  },
]
