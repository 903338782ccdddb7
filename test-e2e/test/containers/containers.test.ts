// Tests the container image and the compose file. Writes to a cluster of three containers, kills the container of the
// partition leader, and reads all records back.
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { DockerComposeEnvironment, type StartedDockerComposeEnvironment, Wait } from 'testcontainers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type ChaosNode, createEnvironment } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'

const deploy = join(import.meta.dirname, '../../../deploy')
const TOPIC = 'containers'
const RECORDS_BEFORE = 500
const RECORDS_AFTER = 500
/** A timeout that only detects hangs. Three nodes can take minutes to start on a busy machine. */
const TIMEOUT_MS = 240_000
const BUILD_TIMEOUT_MS = 1_200_000

const hasEngine = spawnSync('docker', ['info'], { stdio: 'ignore' }).status === 0

let environment: StartedDockerComposeEnvironment
let bootstrap: string[]

function containerOf(node: number): string {
  return environment.getContainer(`n${node}-1`).getId()
}

beforeAll(async () => {
  const [ports, httpPorts] = [await freePorts(3), await freePorts(3)]
  bootstrap = ports.map((port) => `127.0.0.1:${port}`)
  const variables = Object.fromEntries([
    ...ports.map((port, at) => [`MILLRACE_PORT_${at + 1}`, String(port)]),
    ...httpPorts.map((port, at) => [`MILLRACE_HTTP_${at + 1}`, String(port)]),
    // Reserve a port, because Docker could pick one from the default range that another test is using.
    ['MILLRACE_CONSOLE_PORT', String((await freePorts(1))[0])],
  ])
  environment = await new DockerComposeEnvironment(deploy, 'compose.yaml')
    .withProjectName(`millrace-e2e-${process.pid}`)
    .withEnvironment(variables)
    .withBuild()
    .withStartupTimeout(TIMEOUT_MS)
    .withWaitStrategy('n1-1', Wait.forHealthCheck())
    .withWaitStrategy('n2-1', Wait.forHealthCheck())
    .withWaitStrategy('n3-1', Wait.forHealthCheck())
    .up()
}, BUILD_TIMEOUT_MS)

afterAll(async () => {
  await environment?.down({ removeVolumes: true })
})

describe.skipIf(!hasEngine)('three containers', () => {
  it('run as an unprivileged user', () => {
    const uid = execFileSync('docker', ['exec', containerOf(1), 'id', '-u'], { encoding: 'utf8' })
    expect(uid.trim()).toBe('1000')
  })

  it('lose no acknowledged record when the leader’s container is killed', async () => {
    const retry = { initialRetryTime: 100, maxRetryTime: 200, retries: 200 }
    const kafka = new Kafka({
      clientId: 'containers',
      brokers: bootstrap,
      logLevel: logLevel.NOTHING,
      retry,
      connectionTimeout: 1_000,
    })
    const admin = kafka.admin()
    const producer = kafka.producer({ maxInFlightRequests: 1, retry })
    await admin.connect()
    await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: 1, replicationFactor: 3 }] })
    await producer.connect()
    const acknowledged: string[] = []
    const write = async (count: number): Promise<void> => {
      for (let at = 0; at < count; at++) {
        const value = `record-${acknowledged.length}`
        await producer.send({ topic: TOPIC, acks: -1, messages: [{ value }] })
        acknowledged.push(value)
      }
    }
    await write(RECORDS_BEFORE)
    const leader = (await admin.fetchTopicMetadata({ topics: [TOPIC] })).topics[0]?.partitions[0]?.leader ?? -1
    execFileSync('docker', ['kill', '--signal', 'KILL', containerOf(leader)])
    await write(RECORDS_AFTER)
    await producer.disconnect()
    await admin.disconnect()

    const { values } = await readBack(bootstrap, TOPIC, 0)
    const firstSeen = [...new Set(values)]
    expect(firstSeen).toEqual(acknowledged)
  })

  it('add the killed node to the in-sync replicas again', async () => {
    const kafka = new Kafka({ clientId: 'containers', brokers: bootstrap, logLevel: logLevel.NOTHING })
    const admin = kafka.admin()
    await admin.connect()
    const isr = async (): Promise<number> =>
      (await admin.fetchTopicMetadata({ topics: [TOPIC] })).topics[0]?.partitions[0]?.isr.length ?? 0
    for (const node of [1, 2, 3]) execFileSync('docker', ['start', containerOf(node)])
    for (let waited = 0; (await isr()) < 3 && waited < TIMEOUT_MS; waited += 250) await sleep(250)
    expect(await isr()).toBe(3)
    await admin.disconnect()
  })
})

describe.skipIf(!hasEngine)('the chaos harness with this image', () => {
  it('brings back a node that was killed, wiped and paused', async () => {
    const environment = await createEnvironment({ kind: 'containers', nodes: 3 })
    try {
      await Promise.all(environment.nodes.map((node) => node.start()))
      await using client = createClient({ bootstrap: [...environment.bootstrap] })
      await client.admin.waitForBrokers(3, { timeoutMs: TIMEOUT_MS })
      const node = environment.nodes[0] as ChaosNode
      await node.kill()
      expect(node.running).toBe(false)
      await node.wipe()
      await node.start()
      await node.pause()
      await node.resume()
      await client.admin.waitForBrokers(3, { timeoutMs: TIMEOUT_MS })
      await node.stop()
      expect(node.running).toBe(false)
    } finally {
      await environment.close()
    }
  })
})
