// Runs the sections of docs/develop/delayed-delivery.md that need Java and Kafka's jars.
import { execFile } from 'node:child_process'
import type { NodeProgram } from '@millrace/chaos'
import { createClient, text } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { temporaryFiles } from '../../../packages/cli/test/apply/fixtures.ts'
import { run, start } from '../../../packages/cli/test/command.ts'
import { manualCode, manualCommands } from '../../../packages/cli/test/records/delayed-delivery-page.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka, SHORT_JVM } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const ONE_NODE = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
  'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms=PLAIN',
  `listener.name.users.plain.sasl.jaas.config=${PLAIN} user_scheduler="pass" user_shop="pass";`,
]
const LONG_WAIT = { timeout: 120_000, interval: 200 }
const { write } = temporaryFiles()

/** Runs Apache Kafka with a SASL listener, on the port that a Millrace node would use for HTTP. */
function kafkaWithUsers(): NodeProgram {
  const kafka = apacheKafka()
  const lines: NodeProgram['lines'] = (node) => {
    const { port, peerPort, httpPort } = node
    const listeners = `PLAINTEXT://127.0.0.1:${port},USERS://127.0.0.1:${httpPort}`
    const all = `${listeners},CONTROLLER://127.0.0.1:${peerPort}`
    return [...(kafka.lines?.(node) ?? []), `listeners=${all}`, `advertised.listeners=${listeners}`]
  }
  return { ...kafka, lines }
}

describe.skipIf(!hasKafka)('delayed delivery', () => {
  it('works on Apache Kafka with millrace scheduler and the ACLs of the manual', async () => {
    const cluster = await startCluster(1, ONE_NODE, kafkaWithUsers())
    onTestFinished(() => cluster.close())
    const as = (user: string): string[] => {
      const login = `sasl.jaas.config=${PLAIN} username="${user}" password="pass";`
      const file = write(`security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n${login}\n`, `${user}.properties`)
      return ['-b', `127.0.0.1:${cluster.node(1).httpPort}`, '--command-config', file]
    }
    const admin = (...args: string[]) => run([...args, '-b', cluster.bootstrap.join()])
    const produce = (options: string) => run(['produce', 'emails', ...options.split(' '), ...as('shop')])
    await using client = createClient({ bootstrap: cluster.bootstrap })
    await client.admin.createTopic({ name: 'emails', partitions: 1 })
    const [command = [], ...grants] = manualCommands('Schedule on Apache Kafka')
    for (const args of grants) expect(await admin(...args)).toMatchObject({ code: 0 })
    await expect
      .poll(async () => (await produce('--value lost --deliver-after 1s')).stderr, LONG_WAIT)
      .toMatch(/no scheduler serves it[^]*millrace scheduler emails/)

    const scheduler = start([...command, ...as('scheduler')])
    const logged = (line: RegExp) =>
      expect.poll(() => scheduler.stdout.text + scheduler.stderr.text, LONG_WAIT).toMatch(line)
    try {
      await logged(/delivering scheduled records.*emails/)
      expect(await produce('--value released --deliver-after 1d --schedule-id a')).toMatchObject({ code: 0 })
      expect(await produce('--value due --deliver-after 100ms')).toMatchObject({ code: 0 })
      const records = client.consumer({ assign: [{ topic: 'emails' }], value: text })[Symbol.asyncIterator]()
      expect((await records.next()).value).toMatchObject({ value: 'due' })
      expect(await admin('scheduled', 'release', '--yes', 'emails', 'a')).toMatchObject({ code: 0 })
      expect((await records.next()).value).toMatchObject({ value: 'released' })

      await client.admin.createTopics([{ name: 'orders-eu' }, { name: '__retry.mailer' }])
      await logged(/delivering scheduled records.*orders-eu/)
      await logged(/delivering scheduled records.*__retry\.mailer/)
      const { stdout: plan } = await admin('plan', write({ owns: ['*'] }))
      expect(plan).toContain('orders-eu')
      expect(plan).not.toMatch(/^\W*topic __/m)

      await admin('acl', 'add', '--user', 'shop', '--topic', '__scheduled.orders-eu', '--allow', 'write')
      await logged(/User:shop may write to __scheduled\.orders-eu, but not to orders-eu/)
    } finally {
      scheduler.kill('SIGINT')
      await scheduler.ended
    }
    expect(await scheduler.ended).toMatchObject({ code: 0, stderr: '' })
    expect(await client.admin.groups.describe(['millrace-scheduler'])).toMatchObject([{ members: [] }])
  })

  it('works on Millrace with the Java producer of the manual', async () => {
    await using cluster = await createTestCluster({ topics: { emails: {} }, secured: false, timeoutMs: 60_000 })
    const code = manualCode('Schedule from another language').replace('127.0.0.1:9092', cluster.bootstrap.join())
    const classes = ['-cp', `${process.env['KAFKA_LIBS']}/*`]
    await promisify(execFile)('java', [...SHORT_JVM, ...classes, write(code, 'Schedule.java')])
    await cluster.advance('20m')
    expect(await cluster.records('emails')).toEqual([])
    await cluster.advance('10m')
    expect(await cluster.records('emails', { count: 1 })).toMatchObject([{ key: 'ada', value: 'Please pay' }])
  })
})
