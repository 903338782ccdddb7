// Events that kill, restart, upgrade, drain or replace nodes.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'node:tls'
import type { ProcessNode } from '@millrace/chaos'
import { expect } from 'vitest'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { drainWithMillrace, replaceDisk } from '../disks/replacement.ts'
import { DISKS, RESTARTS } from '../manual/disk-procedures.ts'
import { idsOf, type Procedure, voters } from '../manual/procedure.ts'
import { CERTIFICATES_AND_USERS } from '../manual/security-procedures.ts'
import { type Site, TOPIC } from '../manual/site.ts'
import { SPARE, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'

const PAUSE_MS = 1_500

/** Carries out a procedure of the manual that restarts nodes. */
async function carryOut(site: Site, procedures: readonly Procedure[], name: string): Promise<void> {
  const procedure = procedures.find((candidate) => candidate.name === name)
  if (procedure === undefined) throw new Error(`there is no procedure "${name}"`)
  const pid = site.node(1).pid
  await procedure.run(site, { skip: () => expect.unreachable(`"${name}" cannot run on this machine`) })
  expect(site.node(1).pid).not.toBe(pid)
  await site.allVote()
}

function procedureEvent(name: string, procedures: readonly Procedure[], procedure: string): ShopEvent {
  return { name, exclusive: ['node'], run: ({ site }) => carryOut(site, procedures, procedure) }
}

/** Returns an event that kills a node. The shop must keep working while the node is down. */
function killed(name: string, choose: (site: Site) => Promise<number | null | undefined>): ShopEvent {
  return {
    name,
    exclusive: ['node'],
    run: async ({ site }) => {
      const id = (await choose(site)) ?? -1
      await site.node(id).kill('SIGKILL')
      await site.more()
      await site.start(id)
      await site.whole()
    },
  }
}

/** The serial number of the certificate that a node presents to clients. */
async function serialNumber(site: Site, { port }: ProcessNode): Promise<string> {
  const socket = connect({ host: '127.0.0.1', port, ca: readFileSync(site.file('secure/authority.pem')) })
  try {
    await once(socket, 'secureConnect')
    return socket.getPeerCertificate().serialNumber
  } finally {
    socket.destroy()
  }
}

async function replicasOn({ client }: Site, id: number): Promise<number> {
  const partitions = (await client.admin.listTopics()).flatMap((topic) => topic.partitions)
  return partitions.filter(({ replicas }) => replicas.includes(id)).length
}

export async function startSpare(site: Site): Promise<void> {
  if (!site.node(SPARE).running) await site.start(SPARE)
  await until('the new broker', async () => idsOf((await site.client.admin.describeCluster()).brokers).includes(SPARE))
}

/** Resolves when broker 2 is demoted and out of the write path, and orders flow without it. */
async function workWithoutDemoted(site: Site): Promise<void> {
  const { admin } = site.client
  await until('the demotion of broker 2', async () => {
    const broker = (await admin.health.describe())?.brokers.find(({ id }) => id === 2)
    const { partitions } = await admin.describeTopic(TOPIC)
    return broker?.demotion?.stage === 'demoted' && partitions.every(({ isr }) => !isr.includes(2))
  })
  await site.more()
}

/** Only one machine can be demoted, and an earlier event may have left one demoted or on probation. */
function promoteAll({ client }: Site): Promise<void> {
  return client.admin.health.promote([1, 2, 3])
}

async function pauseRepeatedly(node: ProcessNode, signal: AbortSignal): Promise<void> {
  while (!signal.aborted)
    for (const name of ['SIGSTOP', 'SIGCONT'] as const) {
      await node.kill(name)
      await sleep(PAUSE_MS)
    }
}

export const UPGRADE: ShopEvent = {
  name: 'upgrade',
  exclusive: ['node'],
  beginsOnRelease: true,
  run: async ({ site }) => {
    expect(site.node(1).program).not.toBe(MILLRACE)
    await site.rollingRestart(MILLRACE)
    for (const { program } of site.running()) expect(program).toBe(MILLRACE)
  },
}

export const NODE_EVENTS: readonly ShopEvent[] = [
  killed('broker-killed', async ({ client }) => (await client.admin.describeTopic(TOPIC)).partitions[0]?.leader),
  killed('controller-killed', async ({ client }) => (await client.admin.quorum.describe()).leaderId),
  {
    name: 'broker-sick',
    exclusive: ['node'],
    run: async ({ site }) => {
      await promoteAll(site)
      const cure = new AbortController()
      const pauses = pauseRepeatedly(site.node(2), cure.signal)
      try {
        await workWithoutDemoted(site)
      } finally {
        cure.abort()
        await pauses
      }
      await site.whole()
      await promoteAll(site)
    },
  },
  {
    name: 'broker-demoted',
    exclusive: ['node'],
    run: async ({ site }) => {
      await promoteAll(site)
      await site.run('slow-brokers', 'millrace cluster demote 2')
      await workWithoutDemoted(site)
      await site.run('slow-brokers', 'millrace cluster promote 2')
      await site.whole()
    },
  },
  procedureEvent('rolling-restart', RESTARTS, 'restart one node after the other, as in an upgrade'),
  procedureEvent('disk-replaced', DISKS, 'replace a disk'),
  procedureEvent('disk-from-backup', DISKS, 'restore a log directory from a backup'),
  {
    name: 'certificates-rotated',
    exclusive: ['node'],
    run: async ({ site }) => {
      const nodes = [1, 2, 3].map((id) => site.node(id))
      const serialNumbers = (): Promise<string[]> => Promise.all(nodes.map((node) => serialNumber(site, node)))
      const before = await serialNumbers()
      await carryOut(site, CERTIFICATES_AND_USERS, 'renew the certificates of the nodes')
      for (const renewed of await serialNumbers()) expect(before).not.toContain(renewed)
    },
  },
  {
    name: 'broker-drained',
    exclusive: ['drain'],
    run: async ({ site }) => {
      await startSpare(site)
      await site.run('scale', 'millrace cluster drain 1', { ' --remove': '' })
      await until('an empty broker', async () => (await replicasOn(site, 1)) === 0)
      await site.more()
      await site.run('scale', 'millrace cluster drain 1 --cancel')
      await site.run('balance', 'millrace cluster balance --throttle')
      expect(await replicasOn(site, 1)).toBeGreaterThan(0)
    },
  },
  {
    name: 'disk-retired',
    exclusive: ['node', 'drain'],
    isFinal: true,
    run: ({ site }) =>
      replaceDisk(site, { from: site.node(1).data, to: `${site.node(1).data}-new` }, drainWithMillrace),
  },
  {
    name: 'broker-replaced',
    exclusive: ['node', 'drain'],
    isFinal: true,
    run: async ({ site }) => {
      await startSpare(site)
      await site.run('replace-a-broker', 'millrace quorum add-controller 4')
      const draining = await site.begun('replace-a-broker', 'millrace cluster drain 3 --remove')
      const asked = until('an empty broker', () => /stop/i.test(draining.printed()))
      await Promise.race([asked, draining.ended.then(({ out, err }) => expect.unreachable(`${out}${err}`))])
      await site.stop(3)
      expect(await draining.ended).toMatchObject({ code: 0 })
      expect(idsOf((await site.client.admin.describeCluster()).brokers)).toEqual([1, 2, SPARE])
      expect(await voters(site)).toEqual([1, 2, SPARE])
    },
  },
]
