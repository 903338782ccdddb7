// Deletes two of the three volumes of the Compose clusters under load, and recovers them as the manual says.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connectionOptions, createClient, text } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'
import { BUILD_TIMEOUT_MS, buildImage, DEPLOY, hasEngine, IMAGE, run, TIMEOUT_MS } from './image.ts'

const PROJECT = `millrace-recover-${process.pid}`
const PARTITIONS = 6
const COMMAND = /^ *(millrace cluster recover --compose) \S+ (--node 3)$/m.exec(
  readFileSync(join(DEPLOY, '../docs/operate/recover.md'), 'utf8'),
)

async function startCompose(file: string) {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-recover-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const ports = await freePorts(6)
  const names = ['PORT_1', 'PORT_2', 'PORT_3', 'HTTP_1', 'HTTP_2', 'HTTP_3']
  const variables = {
    ...Object.fromEntries(names.map((name, at) => [`MILLRACE_${name}`, String(ports[at])])),
    PATH: pathWithMillrace(directory),
    COMPOSE_PROJECT_NAME: PROJECT,
    MILLRACE_SECURE: join(directory, 'secure'),
  }
  const shell = (command: string): Promise<string> => run('sh', ['-c', command], variables)
  const isSecure = file.includes('secure')
  if (isSecure) await shell('millrace security init "$MILLRACE_SECURE" --containers')
  const overlay = join(directory, 'image.json')
  const service = { image: IMAGE }
  writeFileSync(overlay, JSON.stringify({ services: { n1: service, n2: service, n3: service } }))
  const compose = `docker compose -f ${join(DEPLOY, file)} -f ${overlay}`
  onTestFinished(async () => void (await shell(`${compose} down --volumes --timeout 0`)), TIMEOUT_MS)
  await shell(`${compose} up -d --no-build --wait`)
  const security = isSecure && (await connectionOptions(join(directory, 'secure/admin.properties')))
  return {
    isSecure,
    connection: { ...security, bootstrap: ports.slice(0, 3).map((port) => `127.0.0.1:${port}`) },
    loseTwo: () =>
      shell(`${compose} kill n1 n2 && ${compose} rm -f n1 n2 && docker volume rm ${PROJECT}_n1 ${PROJECT}_n2`),
    startEmpty: () => shell(`${compose} up -d --no-build`),
    recover: () => shell(`${COMMAND?.[1]} ${join(DEPLOY, file)} --compose ${overlay} ${COMMAND?.[2]} --yes`),
  }
}

/** Writes with acks=all and commits offsets until `signal` is aborted. Returns what was acknowledged. */
function load(client: Client, signal: AbortSignal) {
  const acknowledged = { records: new Map<string, number>(), offset: 0 }
  const producer = client.producer()
  const write = async (partition: number): Promise<void> => {
    for (let count = 0; !signal.aborted; count++) {
      const value = `${partition}/${count}`
      acknowledged.records.set(value, (await producer.send({ topic: 'ledger', partition, value })).offset)
    }
  }
  const commit = async (): Promise<void> => {
    for (let offset = 1; !signal.aborted; await sleep(20))
      if (acknowledged.records.has(`0/${offset}`)) {
        await client.admin.groups.alterOffsets('readers', [{ topic: 'ledger', partition: 0, offset }])
        acknowledged.offset = offset++
      }
  }
  void Promise.allSettled([commit(), ...Array.from({ length: PARTITIONS }, (_, partition) => write(partition))])
  return acknowledged
}

async function isWhole({ admin }: Client): Promise<boolean> {
  const topics = await Promise.all(['ledger', '__consumer_offsets'].map((name) => admin.describeTopic(name)))
  const isInSync = topics.every(({ partitions }) => partitions.every(({ isr }) => isr.length === 3))
  return isInSync && (await admin.quorum.describe()).voters.length === 3
}

describe.skipIf(!hasEngine)('two lost volumes', () => {
  beforeAll(buildImage, BUILD_TIMEOUT_MS)

  it.for(['compose.yaml', 'compose.secure.yaml'])(
    '%s is recovered from n3',
    { timeout: 4 * TIMEOUT_MS },
    async (file) => {
      const cluster = await startCompose(file)
      const before = createClient(cluster.connection)
      await before.admin.createTopic({ name: 'ledger', partitions: PARTITIONS })
      const acl = { resourceType: 'topic', resourceName: 'ledger', principal: 'User:ann', operation: 'read' } as const
      if (cluster.isSecure) await before.admin.acls.create([acl])
      const acls = cluster.isSecure ? await before.admin.acls.list() : []
      const stop = new AbortController()
      const acknowledged = load(before, stop.signal)
      await waitFor(
        'the load runs',
        TIMEOUT_MS,
        async () => (acknowledged.offset > 50 && (await isWhole(before))) || null,
      )
      await cluster.loseTwo()
      stop.abort()
      await before.close({ timeoutMs: 0 }).catch(() => undefined)
      // In one case the empty nodes are already running, as they are after a restart policy has replaced them.
      if (!cluster.isSecure) await cluster.startEmpty()

      const startedMs = performance.now()
      const printed = await cluster.recover()
      expect(printed).toMatch(/ledger +0-5 +in sync as of/)
      await using client = createClient(cluster.connection)
      await waitFor('three nodes are in sync', TIMEOUT_MS, async () => (await isWhole(client)) || null)
      const seconds = Math.round((performance.now() - startedMs) / 1000)
      const stored = new Map<unknown, number>()
      const assign = [{ topic: 'ledger', from: 'earliest' as const }]
      for await (const { value, offset } of client.consumer({ assign, until: 'end', value: text }))
        stored.set(value, offset)
      const lost = [...acknowledged.records].filter(([value, offset]) => stored.get(value) !== offset)
      process.stdout.write(
        `${file}: ${acknowledged.records.size} acknowledged, ${lost.length} lost, in sync after ${seconds} s\n`,
      )
      expect(lost).toEqual([])
      const [committed] = await client.admin.groups.offsets('readers')
      expect([acknowledged.offset, acknowledged.offset + 1]).toContain(committed?.offset)
      expect(cluster.isSecure ? await client.admin.acls.list() : []).toEqual(acls)
      await client.producer().send({ topic: 'ledger', value: 'next' })
    },
  )
})
