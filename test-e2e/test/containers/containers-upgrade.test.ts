// Upgrades the Compose clusters from the last release with `cluster restart`, while producers write to them.
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { VERSION } from '@millrace/base'
import { type Client, connectionOptions, createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'
import { buildReleasedImage } from '../../src/harness/cluster/released-image.ts'
import { LAST_RELEASE, releasedMain, releases } from '../../src/harness/cluster/released-program.ts'

const root = join(import.meta.dirname, '../../..')
/** The name of the Compose project and of its image, so that other tests keep their `millrace:local`. */
const PROJECT = `millrace-upgrade-${process.pid}`
const PARTITIONS = 6
const SEND_INTERVAL_MS = 10
const TIMEOUT_MS = 1_800_000

const succeeds = (...args: string[]): boolean => spawnSync('docker', args, { stdio: 'ignore' }).status === 0

async function shell(command: string, env = process.env): Promise<string> {
  return (await promisify(execFile)('sh', ['-c', command], { cwd: root, env, maxBuffer: 1 << 26 })).stdout
}

/** Writes to each partition at a fixed rate, without waiting for earlier sends, until `signal` is aborted. */
async function write(client: Client, { name, acks }: { name: string; acks: 1 | 'all' }, signal: AbortSignal) {
  const topic = `${name}-acks-${acks}`
  await using producer = client.producer({ acks })
  const result = { topic, acknowledged: [] as string[], failures: [] as string[], longestMs: 0, longestAt: '' }
  const sends: Promise<unknown>[] = []
  const send = async (partition: number, value: string): Promise<void> => {
    const beganMs = performance.now()
    await producer.send({ topic, partition, value })
    const waitMs = performance.now() - beganMs
    if (waitMs > result.longestMs) Object.assign(result, { longestMs: waitMs, longestAt: new Date().toISOString() })
    result.acknowledged.push(value)
  }
  for (; !signal.aborted; await sleep(SEND_INTERVAL_MS))
    for (let partition = 0; partition < PARTITIONS; partition++)
      sends.push(send(partition, String(sends.length)).catch((error: Error) => result.failures.push(error.message)))
  await Promise.all(sends)
  return result
}

/** Writes to each partition with acks=all, which also makes all earlier records visible to consumers. */
async function settle(client: Client, topic: string): Promise<void> {
  await using producer = client.producer()
  for (let partition = 0; partition < PARTITIONS; partition++) await producer.send({ topic, partition, value: 'mark' })
}

async function readValues(client: Client, topic: string): Promise<ReadonlySet<string>> {
  await settle(client, topic)
  const assign = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition, from: 'earliest' as const }))
  const values = new Set<string>()
  for await (const { value } of client.consumer({ assign, until: 'end' }))
    values.add(Buffer.from(value ?? []).toString())
  return values
}

/** Starts a Compose cluster from the image and Compose file of a release, for the duration of the test. */
async function startReleased(release: string, file: string) {
  const image = `millrace:${release}`
  await buildReleasedImage(release, image)
  const directory = mkdtempSync(join(tmpdir(), 'millrace-upgrade-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const ports = await freePorts(7)
  const bootstrap = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`)
  const names = ['PORT_1', 'PORT_2', 'PORT_3', 'HTTP_1', 'HTTP_2', 'HTTP_3', 'CONSOLE_PORT']
  const config = file.includes('secure') ? join(directory, 'secure/admin.properties') : undefined
  const env = {
    ...process.env,
    ...Object.fromEntries(names.map((name, at) => [`MILLRACE_${name}`, String(ports[at])])),
    PATH: pathWithMillrace(directory),
    COMPOSE_PROJECT_NAME: PROJECT,
    XDG_STATE_HOME: join(directory, 'state'),
    MILLRACE_BOOTSTRAP: bootstrap.join(),
    MILLRACE_SECURE: join(directory, 'secure'),
    MILLRACE_COMMAND_CONFIG: config,
  }
  // The settings must be those of the release, which rejects newer ones.
  if (config !== undefined)
    await shell(`${process.execPath} ${await releasedMain(release)} security init "$MILLRACE_SECURE" --containers`, env)
  const overlay = join(directory, 'image.json')
  const service = { image: PROJECT }
  writeFileSync(overlay, JSON.stringify({ services: { n1: service, n2: service, n3: service } }))
  const compose = `docker compose -f deploy/${file} -f ${overlay}`
  onTestFinished(async () => void (await shell(`${compose} down --volumes --timeout 0`, env)), TIMEOUT_MS)
  // Build first, so that the upgrade finds its layers in the cache and does not compete with the nodes for the CPU.
  await shell(`${compose} build && docker tag ${image} ${PROJECT}`, env)
  const released = `git show ${release}:deploy/${file} | docker compose --project-directory deploy -f - -f ${overlay}`
  await shell(`${released} up -d --no-build --wait`, env)
  return {
    connection: { ...(config !== undefined && (await connectionOptions(config))), bootstrap },
    restart: (args = '') =>
      shell(`millrace cluster restart --compose deploy/${file} --compose ${overlay} ${args}`, env),
    rollBack: (version: string) =>
      shell(
        `docker tag ${image} ${PROJECT} && millrace cluster restart --to-version ${version} --command '${compose} up -d --no-deps --no-build --force-recreate n{id}'`,
        env,
      ),
  }
}

/** Runs a restart under load, checks that no send fails, prints the figures, and returns the lost records by `acks`. */
async function underLoad(client: Client, name: string, restart: () => Promise<string>) {
  for (const topic of [`${name}-acks-1`, `${name}-acks-all`]) {
    await client.admin.createTopic({ name: topic, partitions: PARTITIONS, replicationFactor: 3 })
    await settle(client, topic)
  }
  const stop = new AbortController()
  const writing = Promise.all(([1, 'all'] as const).map((acks) => write(client, { name, acks }, stop.signal)))
  expect(await restart().finally(() => stop.abort())).toContain('Restarted 3 nodes.')
  const losses: string[][] = []
  for (const { topic, acknowledged, failures, longestMs, longestAt } of await writing) {
    const stored = await readValues(client, topic)
    const lost = acknowledged.filter((value) => !stored.has(value))
    process.stdout.write(
      `${topic}: ${acknowledged.length} acknowledged, ${failures.length} failed, ${lost.length} lost, longest wait ${Math.round(longestMs)} ms until ${longestAt}\n`,
    )
    expect(acknowledged.length).toBeGreaterThan(0)
    expect(failures).toEqual([])
    losses.push(lost)
  }
  return { one: losses[0], all: losses[1] }
}

describe.skipIf(!succeeds('info') || !releases.includes(LAST_RELEASE))('under load', () => {
  const options = { timeout: TIMEOUT_MS }
  const NOTHING = { one: [], all: [] }

  afterAll(() => void succeeds('image', 'rm', '--no-prune', PROJECT))

  it.for(['compose.yaml', 'compose.secure.yaml'])('%s is upgraded, rolled back and upgraded', options, async (file) => {
    const { connection, restart, rollBack } = await startReleased(LAST_RELEASE, file)
    await using client = createClient(connection)
    const upgrade = (): Promise<string> => restart(`--to-version ${VERSION}`)
    expect(await underLoad(client, `${file}-upgrade`, upgrade)).toEqual(NOTHING)
    expect(await underLoad(client, `${file}-rollback`, () => rollBack('0.4'))).toEqual(NOTHING)
    expect(await underLoad(client, `${file}-second-upgrade`, upgrade)).toEqual(NOTHING)
    expect(await upgrade()).toContain('Restarted 0 nodes.')
  })
})
