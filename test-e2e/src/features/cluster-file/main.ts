// Exports the cluster of `examples/shop`, plus 50 extra topics, to a file. Applies the file to an empty cluster, and
// checks that no difference remains. Takes a minute. Needs PostgreSQL, or with --against kafka, Java and KAFKA_LIBS.
import { deepStrictEqual } from 'node:assert'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { applyCluster, exportCluster, loadClusterFile, planCluster, type PlanOptions } from '@millrace/cli'
import { connectionOptions, createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { CLUSTER_FILE } from '../../../../examples/shop/src/layout.ts'
import { startDatabase } from '../../../../examples/shop/src/run/database.ts'
import { apacheKafka } from '../../harness/cluster/node-program.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal, program } from '../../harness/program.ts'
import { Deployment, until } from '../shop/deployment.ts'

const USAGE = `npm run e2e -- cluster-file [--against millrace|kafka]

With millrace, the source is the running shop. With kafka, it is a broker with the shop's file, without tiered storage and a registry.`

const CHANGES = `
topics:
  more-1: { partitions: 5, configs: { retention.ms: null, min.cleanable.dirty.ratio: 0.0001, preallocate: TRUE } }
quotas:
  - { user: billing, limits: { producer_byte_rate: null } }
  - { ip: "::1", limits: { connection_creation_rate: 1000 } }
groups:
  emails: { configs: { share.isolation.level: null } }
delete:
  topics: [more-2]
  users: [checkout]
  applications:
    checkout: { kind: producer, topics: [orders] }
`

const { one, say } = program(USAGE, { against: 'millrace' })
const directory = mkdtempSync(join(tmpdir(), 'millrace-cluster-file-'))
const cleanup = new AsyncDisposableStack()
cleanup.defer(() => rmSync(directory, { recursive: true }))
const SECRETS = { env: new Proxy({}, { get: () => 'a password' }) }

function load(text: string): ReturnType<typeof loadClusterFile> {
  writeFileSync(join(directory, 'cluster.yaml'), text)
  return loadClusterFile(join(directory, 'cluster.yaml'), SECRETS)
}

async function startMillrace(): Promise<readonly [PlanOptions, PlanOptions]> {
  const database = await startDatabase()
  cleanup.defer(() => database.close())
  const deployment = await Deployment.open(database.url)
  cleanup.defer(() => deployment.close())
  await until('the first orders', () => deployment.shop.placed() > 10)
  deepStrictEqual((await deployment.shop.verdict()).problems, [])
  await deployment.shop.stop()
  const empty = await createTestCluster({ nodes: 3, acls: [], registry: true, tieredStorage: true })
  cleanup.defer(() => empty.close())
  const connection = await connectionOptions(join(deployment.directory, 'admin.properties'))
  return [
    { connection, registry: deployment.registryUrl },
    { connection: empty.connection, registry: empty.registry },
  ]
}

async function startKafka(): Promise<readonly [PlanOptions, PlanOptions]> {
  const start = async (): Promise<PlanOptions> => {
    const settings = [
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS',
    ]
    const cluster = await startCluster(1, settings, apacheKafka())
    cleanup.defer(() => cluster.close())
    return { connection: { bootstrap: cluster.bootstrap } }
  }
  const source = await start()
  await applyCluster(await loadClusterFile(CLUSTER_FILE, SECRETS), { ...source, development: true })
  return [source, await start()]
}

async function main(): Promise<void> {
  await using _ = cleanup
  const [source, empty] = await (one('against', ['millrace', 'kafka']) === 'kafka' ? startKafka() : startMillrace())
  await using client = createClient(source.connection)
  await client.admin.quotas.alter([{ entity: { user: 'billing' }, quotas: { producer_byte_rate: '10MB' } }])
  await client.admin.createTopics(
    Array.from({ length: 50 }, (_, at) => ({
      name: `more-${at}`,
      partitions: 1 + (at % 3),
      configs: { 'retention.ms': `${at + 1}h` },
    })),
  )

  const { yaml, warnings } = await exportCluster({ ...source, prefixes: ['*'] })
  for (const warning of warnings) say(`export: ${warning}`)
  const file = await load(yaml)
  const applied = Map.groupBy((await applyCluster(file, empty)).changes, ({ kind }) => kind)
  say(`apply: ${Array.from(applied, ([kind, { length }]) => `${length} ${kind}`).join(', ')}`)
  for (const target of [source, empty]) {
    const { changes, extra } = await planCluster(file, target)
    deepStrictEqual([...changes, ...extra], [])
  }
  deepStrictEqual((await exportCluster({ ...empty, prefixes: ['*'] })).yaml, yaml)
  say('plan: no differences on either cluster, and their exports are equal')

  const { changes } = await applyCluster(await load(CHANGES), { ...empty, allow: ['data-loss', 'routing'] })
  for (const { action, kind, name, risks } of changes)
    say([`${action} ${kind} ${name}`, ...risks.map(({ message }) => message)].join(': '))
}

cleanAtSignal(() => cleanup.disposeAsync())
await main()
process.exit()
