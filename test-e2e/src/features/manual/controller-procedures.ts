// Procedures that change the set of controllers, or their addresses or directories.
import { mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { ZERO_UUID } from '@millrace/base'
import { expect } from 'vitest'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Procedure, voters } from './procedure.ts'

export const CONTROLLERS: readonly Procedure[] = [
  {
    name: 'give a node that began with the id of another one its own',
    site: { later: 1 },
    run: async (site) => {
      const node = site.node(4)
      site.set(4, 'node.id', '3')
      node.launch()
      const refusal = /node\.id=3 belongs to the node at/
      await waitFor('the refusal', 60_000, () =>
        refusal.test(`${node.output().join()}${node.errors()}`) ? true : null,
      )
      await node.kill('SIGTERM')
      rmSync(node.data, { recursive: true })
      site.set(4, 'node.id', '4')
      await site.start(4)
      await site.client.admin.waitForBrokers(4)
      expect(await voters(site)).toEqual([1, 2, 3])
    },
  },
  {
    name: 'replace a controller',
    site: { nodes: 4 },
    follows: true,
    run: async (site) => {
      await site.run('controllers', 'millrace quorum add-controller 4')
      expect(await voters(site)).toEqual([1, 2, 3, 4])
      await site.run('controllers', 'millrace quorum remove-controller 1')
      expect(await voters(site)).toEqual([2, 3, 4])
    },
  },
  {
    name: 'move the metadata log to a folder of its own',
    run: async (site) => {
      const { data } = site.node(1)
      await site.stop(1)
      mkdirSync(`${data}-metadata`)
      renameSync(join(data, '__cluster_metadata'), join(`${data}-metadata`, '__cluster_metadata'))
      site.set(1, 'metadata.log.dir', `${data}-metadata`)
      await site.start(1)
      await site.whole()
      expect(await voters(site)).toEqual([1, 2, 3])
    },
  },
  {
    name: 'give all controllers other addresses, after one was added',
    site: { later: 1 },
    run: async (site) => {
      await site.start(4)
      await waitFor('the new observer', 60_000, async () => {
        const { observers } = await site.client.admin.quorum.describe()
        return observers.some(({ id, directoryId }) => id === 4 && directoryId !== ZERO_UUID) ? true : null
      })
      await site.run('controllers', 'millrace quorum add-controller 4')
      const ids = site.cluster.nodes.map(({ id }) => id)
      await Promise.all(ids.map((id) => site.stop(id)))
      const ports = await freePorts(ids.length)
      for (const id of ids) {
        site.set(id, 'controller.quorum.voters', ids.map((each, at) => `${each}@127.0.0.1:${ports[at]}`).join())
        const clients = `PLAINTEXT://127.0.0.1:${site.node(id).port}`
        site.set(id, 'listeners', `${clients},CONTROLLER://127.0.0.1:${ports[ids.indexOf(id)]}`)
      }
      await Promise.all(ids.map((id) => site.start(id)))
      await site.whole()
    },
  },
]
