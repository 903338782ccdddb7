// Checks that kafka-configs prints the same client quota output for Millrace as for Apache Kafka. MILLRACE_REWRITE=1
// records Kafka's output again.
import { createTestCluster } from '@millrace/testing'
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, it } from 'vitest'
import { hasKafka, kafkaTool } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../src/harness/cluster/node-program.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'

const RECORDED = fileURLToPath(new URL('quota-tools.txt', import.meta.url))
const ALICE = '--entity-type users --entity-name alice'
const ANY_USER = '--entity-type users --entity-default'
const APP = '--entity-type clients --entity-name app'
const ANY_CLIENT = '--entity-type clients --entity-default'
const ADDRESS = '--entity-type ips --entity-name 127.0.0.1'
const ANY_ADDRESS = '--entity-type ips --entity-default'
/** Every kind of quota entity, each with a distinct limit. */
const ENTITIES = [
  ALICE,
  ANY_USER,
  APP,
  ANY_CLIENT,
  `${ALICE} ${APP}`,
  `${ALICE} ${ANY_CLIENT}`,
  `${ANY_USER} ${APP}`,
  `${ANY_USER} ${ANY_CLIENT}`,
].map((entity, at) => ({ entity, limit: `producer_byte_rate=${1000 + at}` }))
const ADDRESSES = [ADDRESS, ANY_ADDRESS].map((entity, at) => ({ entity, limit: `connection_creation_rate=${10 + at}` }))
const EVERYTHING = ['users', 'clients', 'ips', 'users --entity-type clients'].map(
  (type) => `--describe --entity-type ${type}`,
)

const COMMANDS: readonly string[] = [
  ...EVERYTHING,
  ...[...ENTITIES, ...ADDRESSES].map(({ entity, limit }) => `--alter --add-config ${limit} ${entity}`),
  ...EVERYTHING,
  ...[...ENTITIES, ...ADDRESSES].map(({ entity }) => `--describe ${entity}`),
  // Short-form options, several limits at once, and fractional values.
  '--alter --user alice --add-config consumer_byte_rate=2048,request_percentage=12.5,controller_mutation_rate=0.5',
  '--alter --user-defaults --client app --add-config consumer_byte_rate=1e6',
  '--describe --user alice',
  '--describe --user-defaults --client app',
  '--describe --client-defaults',
  '--describe --ip-defaults',
  // Remove a quota, change a quota, and remove a quota that was never set.
  `--alter --delete-config producer_byte_rate --add-config consumer_byte_rate=4096 ${ALICE}`,
  `--describe ${ALICE}`,
  `--alter --delete-config consumer_byte_rate ${APP}`,
  // Names with characters that older releases of Kafka had to encode.
  '--alter --user CN=ann,O=Example --add-config producer_byte_rate=1',
  '--alter --user 100%+é --client a/b:c --add-config producer_byte_rate=2',
  '--describe --entity-type users',
  '--describe --user 100%+é --client a/b:c',
  '--alter --user CN=ann,O=Example --delete-config producer_byte_rate',
  // The same command also shows SCRAM credentials.
  '--alter --user alice --add-config SCRAM-SHA-256=[iterations=8192,password=secret]',
  '--describe --entity-type users',
  `--describe ${ALICE}`,
  `--describe ${ALICE} ${APP}`,
  `--alter --delete-config SCRAM-SHA-256 ${ALICE}`,
  // Invalid commands.
  `--alter --add-config producer_byte_rate=0 ${ALICE}`,
  `--alter --add-config producer_byte_rate=-1 ${ALICE}`,
  `--alter --add-config producer_byte_rate=1.5 ${ALICE}`,
  `--alter --add-config producer_byte_rate=fast ${ALICE}`,
  `--alter --add-config speed=1 ${ALICE}`,
  `--alter --add-config connection_creation_rate=1 ${ALICE}`,
  `--alter --add-config producer_byte_rate=1 ${ADDRESS}`,
  `--alter --add-config connection_creation_rate=1.5 ${ADDRESS}`,
  `--alter --delete-config speed ${ALICE}`,
  '--alter --ip not-an-address --add-config connection_creation_rate=1',
  '--alter --ip ::1 --add-config connection_creation_rate=1',
  `--alter --add-config connection_creation_rate=1 ${ADDRESS} ${ALICE}`,
  '--describe --user nobody',
  '--describe --ip 10.0.0.1',
  // Finally, delete all quotas.
  ...ENTITIES.map(({ entity }) => `--alter --delete-config producer_byte_rate ${entity}`),
  ...ADDRESSES.map(({ entity }) => `--alter --delete-config connection_creation_rate ${entity}`),
  `--alter --delete-config consumer_byte_rate,request_percentage,controller_mutation_rate ${ALICE}`,
  `--alter --delete-config consumer_byte_rate ${ANY_USER} ${APP}`,
  '--alter --user 100%+é --client a/b:c --delete-config producer_byte_rate',
  '--alter --ip ::1 --delete-config connection_creation_rate',
  ...EVERYTHING,
]

/** Returns the tool's output, normalized to ignore quota order, broker-specific error text and stack traces. */
async function answerOf(bootstrap: string, command: string): Promise<string> {
  const { status, out, err } = await kafkaTool('configs', ['--bootstrap-server', bootstrap, ...command.split(' ')])
  const printed = `${out}\n${err}`
    .replaceAll(`--bootstrap-server ${bootstrap} `, '')
    .split('\n')
    .filter((line) => line.trim() !== '' && !/^\s+at |^\s*\.\.\. \d+ more/.test(line))
    .map((line) => line.replace(/(errors\.\w+(?:Exception|Error)): .*/, '$1'))
  return [`$ kafka-configs ${command}`, ...printed.toSorted(), ...(status === 0 ? [] : [`exit code ${status}`])].join(
    '\n',
  )
}

async function transcript(bootstrap: string): Promise<string> {
  const answers: string[] = []
  for (const command of COMMANDS) answers.push(await answerOf(bootstrap, command))
  return `${answers.join('\n\n')}\n`
}

/** Records Apache Kafka's output as the expected result. */
async function record(): Promise<void> {
  const few = ['offsets.topic.replication.factor=1', 'transaction.state.log.replication.factor=1']
  const kafka = await startCluster(1, few, apacheKafka())
  try {
    writeFileSync(RECORDED, await transcript(kafka.bootstrap.join()))
  } finally {
    await kafka.close()
  }
}

describe.skipIf(!hasKafka)('kafka-configs', () => {
  it('shows, changes and deletes client quotas as with Apache Kafka', async () => {
    if (process.env['MILLRACE_REWRITE'] === '1') await record()
    await using cluster = await createTestCluster({ nodes: 1 })
    expect(await transcript(cluster.bootstrap.join())).toBe(readFileSync(RECORDED, 'utf8'))
  })
})
