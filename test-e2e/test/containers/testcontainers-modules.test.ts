// Starts the image with the unmodified Kafka modules of Testcontainers, and prints how long each waits for it.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { KafkaContainer } from '@testcontainers/kafka'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { Wait } from 'testcontainers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { JAVA_OPTIONS } from '../../conformance/clients/java-clients.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { BUILD_TIMEOUT_MS, buildImage, hasEngine, IMAGE, run, succeeds } from './image.ts'

const MODULES = join(import.meta.dirname, 'modules')
const NETWORK = `millrace-modules-${process.pid}`
/** The modules for Node and Python take the tag for a version of Confluent's image, and derive the mode from it. */
const [RELEASE, KRAFT] = [`${NETWORK}:0.3.0`, `${NETWORK}:8.0.0`]

/** Prints the output of a program, and counts the containers from which it has read the record back. */
function reportReads(output: string): number {
  process.stdout.write(`${output.trim()}\n`)
  return output.match(/ms, read order 1$/gm)?.length ?? 0
}

describe.skipIf(!hasEngine)("Testcontainers' Kafka module", { timeout: BUILD_TIMEOUT_MS }, () => {
  let libraries: string

  beforeAll(async () => {
    libraries = mkdtempSync(join(tmpdir(), 'millrace-modules-'))
    await buildImage()
    for (const tag of [RELEASE, KRAFT]) await run('docker', ['tag', IMAGE, tag])
    // On the default network, the modules would publish their ports on all interfaces.
    await run('docker', ['network', 'create', '-o', 'com.docker.network.bridge.host_binding_ipv4=127.0.0.1', NETWORK])
    // If the test itself runs in a container, the modules would connect to the gateway instead.
    vi.stubEnv('TESTCONTAINERS_HOST_OVERRIDE', '127.0.0.1')
    vi.stubEnv('TESTCONTAINERS_CONNECTION_MODE', 'docker_host')
  }, BUILD_TIMEOUT_MS)

  afterAll(async () => {
    rmSync(libraries, { recursive: true })
    const left = (await run('docker', ['ps', '--all', '--quiet', '--filter', `network=${NETWORK}`])).match(/\w+/g)
    if (left !== null) await run('docker', ['rm', '--force', '--volumes', ...left])
    await run('docker', ['network', 'rm', NETWORK])
    await run('docker', ['rmi', RELEASE, KRAFT])
  })

  it.each([
    ['default', () => new KafkaContainer(RELEASE)],
    ['KRaft', () => new KafkaContainer(KRAFT)],
    ['waiting for ports', () => new KafkaContainer(RELEASE).withWaitStrategy(Wait.forListeningPorts())],
  ])('for Node produces and consumes: %s', async (mode, create) => {
    const started = performance.now()
    await using container = await create().withNetworkMode(NETWORK).start()
    const brokers = [`${container.getHost()}:${container.getMappedPort(9093)}`]
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 600, maxRetryTime: 100 } })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const ms = Math.round(performance.now() - started)
    try {
      await producer.send({ topic: 'orders', messages: [{ value: 'order 1' }] })
    } finally {
      await producer.disconnect()
    }
    const [value] = (await readBack(brokers, 'orders', 0)).values
    expect(reportReads(`Node, ${mode}: ready in ${ms} ms, read ${value}`)).toBe(1)
  })

  it.runIf(succeeds('python3', '-m', 'pip', '-V'))('for Python produces and consumes', async () => {
    const requirements = join(MODULES, 'python/requirements.txt')
    await run('python3', ['-m', 'pip', 'install', '--no-compile', '--target', libraries, '-r', requirements])
    const args = [join(MODULES, 'python/orders.py'), RELEASE, KRAFT, NETWORK]
    expect(reportReads(await run('python3', args, { PYTHONPATH: libraries }))).toBe(2)
  })

  it.runIf(succeeds('go', 'version'))('for Go produces and consumes', async () => {
    // These are the flags of recipes.test.ts, so that both use the same build cache.
    const flags = ['-trimpath', '-gcflags=all=-l -dwarf=false', '-gcflags=github.com/...=-N -l -dwarf=false']
    const args = ['-C', join(MODULES, 'go'), 'run', ...flags, '.', RELEASE, NETWORK]
    expect(reportReads(await run('go', args, { CGO_ENABLED: '0', GOGC: '400' }))).toBe(1)
  })

  it.runIf(succeeds('mvn', '--version'))('for Java produces and consumes', async () => {
    const MAVEN_OPTS = [...JAVA_OPTIONS, process.env['MAVEN_OPTS'] ?? ''].join(' ')
    const goal = ['dependency:copy-dependencies', `-DoutputDirectory=${libraries}`]
    await run('mvn', ['-q', '-B', '-f', join(MODULES, 'java/pom.xml'), ...goal], { MAVEN_OPTS })
    const args = [...JAVA_OPTIONS, '-cp', join(libraries, '*'), join(MODULES, 'java/Orders.java'), RELEASE, NETWORK]
    expect(reportReads(await run('java', args))).toBe(2)
  })
})
