// Adding and removing brokers, and running several on one machine.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { CLI, MILLRACE } from '../../harness/cluster/node-program.ts'
import { commandOf } from './page.ts'
import { idsOf, type Procedure, voters } from './procedure.ts'
import { PARTITIONS } from './record-load.ts'
import { type Site, TOPIC } from './site.ts'

/** Makes node 3 start with `--nodes count` from now on, which runs that many nodes on its machine. */
function runAs(site: Site, count: number): void {
  const command = commandOf('cores', 'millrace server --config server.properties --nodes')
  const [, ...args] = command.replace('auto', String(count)).split(' ')
  const argsWith = (file: string): string[] => args.map((arg) => (arg === 'server.properties' ? file : arg))
  site.node(3).program = { ...MILLRACE, command: (file) => [process.execPath, CLI, ...argsWith(file)] }
}

async function restartBySignal(site: Site): Promise<void> {
  const node = site.node(3)
  if (site.cut) {
    process.kill(node.pid, 'SIGUSR2')
    await sleep(1000)
    await node.kill('SIGKILL')
    await site.start(3)
  }
  const before = node.output().length
  process.kill(node.pid, 'SIGUSR2')
  const isDone = (): true | null =>
    node.output().slice(before).join().includes('all nodes were restarted') ? true : null
  await waitFor('all nodes to be restarted', 120_000, isDone)
}

export const BROKERS: readonly Procedure[] = [
  {
    name: 'add a broker, and give it its share',
    site: { later: 1 },
    run: async (site) => {
      await site.start(4)
      await site.client.admin.waitForBrokers(4)
      expect(await site.holders()).toEqual([1, 2, 3])
      expect(await site.run('balance', 'millrace cluster balance --dry-run')).toContain('4')
      await site.run('balance', 'millrace cluster balance --throttle')
      expect(await site.holders()).toEqual([1, 2, 3, 4])
    },
  },
  {
    name: 'take a drained broker back',
    site: { nodes: 4 },
    follows: true,
    run: async (site) => {
      await site.run('scale', 'millrace cluster drain 1', { ' --remove': '' })
      expect(await site.holders()).toEqual([2, 3, 4])
      await site.run('scale', 'millrace cluster drain 1', { '--remove': '--cancel' })
      await site.run('balance', 'millrace cluster balance --throttle')
      expect(await site.holders()).toEqual([1, 2, 3, 4])
    },
  },
  {
    name: 'empty a broker, and remove it',
    site: { nodes: 4 },
    follows: true,
    run: async (site) => {
      const draining = await site.begun('scale', 'millrace cluster drain 1 --remove')
      await waitFor('an empty broker', 60_000, () => (/stop/i.test(draining.printed()) ? true : null))
      expect(await site.holders()).toEqual([2, 3, 4])
      await site.stop(1)
      expect(await draining.ended).toMatchObject({ code: 0 })
      expect(idsOf((await site.client.admin.describeCluster()).brokers)).toEqual([2, 3, 4])
      expect(await voters(site)).toEqual([2, 3])
    },
  },
  {
    name: 'cancel a balance, and begin it again',
    site: { later: 1 },
    run: async (site) => {
      const value = 'x'.repeat(100_000)
      const producer = site.client.producer()
      for (let at = 0; at < 60; at++) await producer.send({ topic: TOPIC, partition: at % PARTITIONS, value })
      await site.start(4)
      await site.client.admin.waitForBrokers(4)
      const slow = await site.begun('balance', 'millrace cluster balance --throttle', { '50MB': '10kB' })
      await waitFor('moves', 60_000, async () => ((await site.client.admin.reassignments()).length > 0 ? true : null))
      slow.kill()
      await slow.ended
      await site.run('balance', 'millrace cluster balance --throttle', { '--throttle 50MB': '--cancel' })
      expect(await site.client.admin.reassignments()).toEqual([])
      await site.run('balance', 'millrace cluster balance --throttle')
      expect(await site.holders()).toEqual([1, 2, 3, 4])
    },
  },
  {
    name: 'remove a lost broker',
    site: { nodes: 4 },
    follows: true,
    run: async (site) => {
      await site.node(3).kill('SIGKILL')
      rmSync(site.node(3).data, { recursive: true })
      await site.run('scale', 'millrace cluster drain 1 --remove', { '1': '3' }, 'Broker 3 is not registered')
      expect(await site.holders()).toEqual([1, 2, 4])
      expect(await voters(site)).toEqual([1, 2])
    },
  },
  {
    name: 'run two nodes with one file, restart them by a signal, and run one again',
    run: async (site) => {
      const node = site.node(3)
      await site.stop(3)
      node.port = await freePort(2, 100)
      const clients = `PLAINTEXT://127.0.0.1:${node.port}`
      site.set(3, 'listeners', `${clients},CONTROLLER://127.0.0.1:${node.peerPort}`)
      site.set(3, 'advertised.listeners', clients)
      site.set(3, 'http.listener', `127.0.0.1:${node.port + 20_000}`)
      runAs(site, 2)
      await site.start(3)
      await site.client.admin.waitForBrokers(4)
      await site.run('balance', 'millrace cluster balance --throttle')
      expect(await site.holders()).toEqual([1, 2, 3, 1003])
      await restartBySignal(site)
      await site.whole()

      const draining = await site.begun('scale', 'millrace cluster drain 1 --remove', { '1': '1003' })
      await waitFor('an empty broker', 60_000, () => (/stop/i.test(draining.printed()) ? true : null))
      await site.stop(3)
      rmSync(join(node.data, 'nodes'), { recursive: true })
      runAs(site, 1)
      await site.start(3)
      expect(await draining.ended).toMatchObject({ code: 0 })
      expect(await site.holders()).toEqual([1, 2, 3])
      await site.whole()
    },
  },
]
