// Migrates topics, groups, ACLs and users from Apache Kafka. Needs Java and Kafka's jars.
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient, text } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka, CLI, pathWithMillrace } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

const SOURCE = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
  'allow.everyone.if.no.acl.found=true',
  'metadata.log.max.record.bytes.between.snapshots=2000',
]
const PAGE = join(import.meta.dirname, '../../../docs/operate/from-kafka.md')
/** A generous timeout that only detects hangs. */
const LONG_TIMEOUT = { timeout: 120_000, interval: 500 }
const run = promisify(execFile)

describe.skipIf(!hasKafka)('from Apache Kafka', () => {
  let kafka: Cluster
  let target: TestCluster
  let source: Client
  let from: string
  let to: string

  beforeAll(async () => {
    kafka = await startCluster(1, SOURCE, apacheKafka())
    source = createClient({ bootstrap: kafka.bootstrap })
    from = join(kafka.directory, 'source.properties')
    writeFileSync(from, `bootstrap.servers=${kafka.bootstrap.join()}\n`)
    target = await createTestCluster({
      users: { admin: 'admin-secret' },
      properties: {
        'migration.source.config': from,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:admin',
      },
    })
    to = join(kafka.directory, 'target.properties')
    const ca = join(kafka.directory, 'authority.pem')
    writeFileSync(ca, target.ca ?? '')
    const login =
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin-secret";'
    const lines = [
      `bootstrap.servers=${target.bootstrap.join()}`,
      'security.protocol=SASL_SSL',
      'sasl.mechanism=PLAIN',
      `sasl.jaas.config=${login}`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${ca}`,
    ]
    writeFileSync(to, lines.join('\n'))
  })

  afterAll(async () => {
    await source?.close()
    await target?.close()
    await kafka?.close()
  })

  async function millrace(...args: string[]): Promise<string> {
    const { stdout } = await run(process.execPath, [CLI, ...args, '--command-config', to])
    return stdout
  }

  it('topics migrate with their transactions, compaction and groups, and a rollback returns new records', async () => {
    await source.admin.createTopics([
      { name: 'payments', partitions: 2, replicationFactor: 1 },
      { name: 'prices', replicationFactor: 1, configs: { 'cleanup.policy': 'compact', 'segment.ms': '100' } },
    ])
    await source.admin.acls.create([
      { resourceType: 'topic', resourceName: 'prices', principal: 'User:alice', operation: 'read' },
    ])
    const producer = source.producer({ transactionalId: 'payments' })
    for (const isAborted of [false, true, false])
      await producer
        .transaction(async (transaction) => {
          await transaction.sendAll(
            [0, 1].map((partition) => ({ topic: 'payments', partition, value: `aborted: ${isAborted}` })),
          )
          if (isAborted) throw new Error('no')
        })
        .catch(() => undefined)
    // Wait for the transaction markers, which are written only after the producer's call has returned.
    const partitions = [0, 1].map((partition) => ({ topic: 'payments', partition }))
    await expect.poll(() => source.admin.partitionOffsets(partitions, 'last-stable'), LONG_TIMEOUT).toEqual([6, 6])
    await source.producer().sendAll(['1', '2', '3'].map((value) => ({ topic: 'prices', key: 'apple', value })))
    await source.admin.groups.alterOffsets('billing', [{ topic: 'payments', partition: 0, offset: 2 }])

    expect(await millrace('migrate', 'plan', '--from', from)).toContain('allow.everyone.if.no.acl.found')
    expect(await millrace('migrate', 'start', '--from', from)).toBe('2 copies created, 0 there already.\n')
    const status = (): Promise<string> => millrace('migrate', 'status', '--from', from)
    await expect
      .poll(status, LONG_TIMEOUT)
      .toMatch(/payments +payments +2 +0 .*in step\nprices +prices +1 +0 .*in step/)
    expect(await millrace('migrate', 'verify', '--from', from)).toContain('all are the same')
    expect(await millrace('migrate', 'promote', '--from', from)).toContain(
      'Promoted 2 topics. 1 group can resume here.',
    )

    const { client } = target
    const read: string[] = []
    for await (const { offset, value } of client.consumer({
      assign: [{ topic: 'payments', partition: 1 }],
      until: 'end',
      value: text,
    }))
      read.push(`${offset} ${value}`)
    expect(read).toEqual(['0 aborted: false', '4 aborted: false'])
    expect(await client.admin.groups.offsets('billing')).toMatchObject([{ partition: 0, offset: 2 }])
    await expect
      .poll(() => client.admin.acls.list({ resourceType: 'topic' }), LONG_TIMEOUT)
      .toMatchObject([{ resourceName: 'prices', principal: 'User:alice' }])

    await target.send('prices', [{ key: 'pear', value: '4' }])
    await target.send('prices', [{ key: 'plum', value: '5' }])
    expect(await millrace('migrate', 'back', '--from', from)).toContain('2 records copied back.')
    expect(await millrace('migrate', 'verify', '--from', from)).toContain('all are the same')
    expect(await source.admin.offsets('prices', 0)).toMatchObject({ latest: 5 })
  })

  it('users keep their passwords by the commands of the manual', async () => {
    const { scram } = source.admin
    const mechanism = 'SCRAM-SHA-256'
    await scram.set(['alice', 'bob'].map((user) => ({ user, mechanism, password: 'first-secret' })))
    await scram.set([{ user: 'alice', mechanism, password: 'alice-secret', iterations: 8_192 }])
    await scram.delete([{ user: 'bob', mechanism }])
    const [, commands = ''] =
      /```sh\ncd \/var\/kafka\/(__cluster_metadata-0\n[^`]*)```/.exec(readFileSync(PAGE, 'utf8')) ?? []
    const tool = 'exec java -XX:TieredStopAtLevel=1 -cp "$KAFKA_LIBS/*" org.apache.kafka.tools.DumpLogSegments "$@"'
    writeFileSync(join(kafka.directory, 'kafka-dump-log.sh'), `#!/bin/sh\n${tool}\n`, { mode: 0o755 })
    const script = `cd ${kafka.node(1).data}/${commands.trim()} --command-config ${to}`
    const env = { ...process.env, PATH: pathWithMillrace(kafka.directory) }
    expect((await run('bash', ['-ec', script], { env })).stdout).toBe('Took over 1 user: alice\n')
    const { bootstrap, ca } = target
    const login = (password: string): Client =>
      createClient({
        bootstrap,
        tls: { ca: ca ?? '' },
        sasl: { mechanism: 'SCRAM-SHA-256', username: 'alice', password },
      })
    await using alice = login('alice-secret')
    expect((await alice.admin.describeCluster()).brokers).toHaveLength(1)
    await using mallory = login('guessed')
    await expect(mallory.admin.describeCluster()).rejects.toThrow(/alice/)
  })
})
