// Runs Compose files in the styles of Kafka's images. Only their image lines refer to Millrace.
import { join, parse } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { BUILD_TIMEOUT_MS, buildImage, DEPLOY, hasEngine, IMAGE, run, TIMEOUT_MS } from './image.ts'

const LOGIN = { username: 'ann', password: 'garden' }

interface Project {
  readonly bootstrap: string[]
  readonly compose: (...args: string[]) => Promise<string>
}

async function project(file: string, own: object = {}): Promise<Project> {
  const [PORT_1, PORT_2, PORT_3] = await freePorts(3)
  const options = ['compose', '-f', file, '-p', `millrace-${parse(file).name.replace('.', '-')}-${PORT_1}`]
  const variables = { MILLRACE_IMAGE: IMAGE, PORT_1, PORT_2, PORT_3, ...own }
  const compose = (...args: string[]) => run('docker', [...options, ...args], variables)
  onTestFinished(async () => void (await compose('down', '--volumes', '--timeout', '0')))
  return { bootstrap: [`127.0.0.1:${PORT_1}`], compose }
}

function style(name: string): Promise<Project> {
  return project(join(import.meta.dirname, 'compose-files', `${name}.yaml`))
}

/** Writes to a topic that the broker has to create with its defaults. */
async function write(brokers: string[], login?: typeof LOGIN): Promise<void> {
  const sasl = login && { sasl: { mechanism: 'plain' as const, ...login } }
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 10 }, ...sasl })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  try {
    await producer.send({ topic: 'orders', messages: [{ value: 'order 1' }] })
  } finally {
    await producer.disconnect()
  }
}

async function read(bootstrap: string[], login?: typeof LOGIN): Promise<readonly string[]> {
  await using client = createClient({ bootstrap, ...(login && { sasl: { mechanism: 'PLAIN', ...login } }) })
  const values: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic: 'orders' }], until: 'end' }))
    values.push(Buffer.from(value ?? []).toString())
  return values
}

describe.skipIf(!hasEngine)("the image in place of Kafka's", () => {
  beforeAll(buildImage, BUILD_TIMEOUT_MS)

  it.each(['apache-single', 'confluent-zookeeper', 'bitnami-cluster'])('runs %s with its init step', async (name) => {
    const { compose, bootstrap } = await style(name)
    await compose('run', '--rm', '-T', '--interactive=false', 'init')
    await compose('up', '--wait', name.endsWith('cluster') ? 'kafka-1' : 'kafka')
    await write(bootstrap)
    expect(await read(bootstrap)).toContain('order 1')
    await using client = createClient({ bootstrap })
    expect((await client.admin.describeTopic('payments')).partitions).toHaveLength(3)
  })

  it.each([
    ['apache-isolated', undefined],
    ['bitnami-zookeeper', undefined],
    ['confluent-sasl', LOGIN],
  ])('runs %s', async (name, login) => {
    const { compose, bootstrap } = await style(name)
    await compose('up', '--wait')
    await write(bootstrap, login)
    expect(await read(bootstrap, login)).toContain('order 1')
  })

  it.each(['confluent-volume', 'bitnami-volume'])('keeps the records of %s after down and up', async (name) => {
    const { compose, bootstrap } = await style(name)
    await compose('up', '--wait')
    await write(bootstrap)
    await compose('rm', '--stop', '--force', '--volumes')
    await compose('up', '--wait')
    expect(await compose('logs')).not.toContain('this node keeps')
    expect(await read(bootstrap)).toContain('order 1')
  })

  it.each([
    ['zookeeper-cluster', 'give each broker the same KAFKA_CONTROLLER_QUORUM_VOTERS'],
    ['kerberos', 'Kerberos (GSSAPI) is not supported'],
  ])('refuses %s with the cause', async (name, cause) => {
    const { compose } = await style(name)
    await expect(compose('up', '--wait')).rejects.toThrow(/exited|unhealthy/)
    expect(await compose('logs')).toContain(cause)
  })

  it("refuses a volume with Kafka's data, and leaves it untouched", async () => {
    const { compose } = await style('bitnami-volume')
    const start = (...args: string[]) => compose('run', '--rm', '-T', '--interactive=false', 'kafka', ...args)
    const list = 'ls -lRA --full-time /bitnami'
    const format = String.raw`printf 'version=1\nnode.id=0\n' >/bitnami/kafka/data/meta.properties`
    const before = await start('sh', '-c', `${format} && ${list}`)
    await expect(start()).rejects.toThrow('/bitnami/kafka/data was formatted by Apache Kafka')
    expect(await start('sh', '-c', list)).toBe(before)
  })

  it('serves localhost:9092 without variables, as any user and with a read-only file system', async () => {
    const id = (await run('docker', ['run', '--detach', '--read-only', '--user', '4321:4321', IMAGE])).trim()
    onTestFinished(async () => void (await run('docker', ['rm', '--force', '--volumes', id])))
    const inside = (command: string) => run('docker', ['exec', id, 'sh', '-c', command])
    await inside('kafka-topics --create --topic orders --bootstrap-server localhost:9092')
    expect(await inside('millrace produce orders -v one >&2 && millrace consume orders -e')).toBe('one\n')
    await inside('nc -vz localhost 9092 -w 5')
    await expect(inside('nc -z localhost 9091')).rejects.toMatchObject({ code: 1 })
    await expect(inside('nc -l 9091')).rejects.toThrow('nc only checks a port')
  })

  // Three loopback addresses stand in for the hosts, which only Linux offers.
  it.runIf(process.platform === 'linux')('forms a cluster of separate hosts', { timeout: TIMEOUT_MS }, async () => {
    const hosts = [1, 2, 3].map((id) => `127.0.${1 + (process.pid % 250)}.${id}`)
    const VOTERS = hosts.map((host, at) => `${at + 1}@${host}:9093`).join()
    const file = join(DEPLOY, 'compose.host.yaml')
    const projects = await Promise.all(hosts.map((ADDRESS, at) => project(file, { NODE_ID: at + 1, ADDRESS, VOTERS })))
    await Promise.all(projects.map(({ compose }) => compose('up', '--wait')))
    await write([`${hosts[0]}:9092`])
    await projects[0]?.compose('stop')
    expect(await read([`${hosts[1]}:9092`])).toContain('order 1')
  })
})
