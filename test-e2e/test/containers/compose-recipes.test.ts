// Runs the commands of docs/operate/compose.md on a copy of deploy/, with ports and a project of its own.
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connectionOptions, createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { commandOf } from '../../src/features/manual/page.ts'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'
import { BUILD_TIMEOUT_MS, buildImage, DEPLOY, hasEngine, IMAGE } from './image.ts'

const PORTS = [
  ...[1, 2, 3, 4].flatMap((id) => [`PORT_${id}`, `HTTP_${id}`]),
  ...['', '_2', '_3'].flatMap((suffix) => [`CONSOLE_PORT${suffix}`, `REGISTRY_PORT${suffix}`]),
]
const OWN_FILES = ['secure', 'settings.env', '.env']
const WAIT = { timeout: 60_000, interval: 500 }

async function openProject(file: string) {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-compose-'))
  const deploy = join(directory, 'deploy')
  cpSync(DEPLOY, deploy, { recursive: true, filter: (path) => !OWN_FILES.includes(basename(path)) })
  // The copy has no sources, so its image is the one under test.
  writeFileSync(join(deploy, 'Dockerfile'), `FROM ${IMAGE}\n`)
  const free = await freePorts(PORTS.length)
  const port = (name: string): number => free[PORTS.indexOf(name)] as number
  const project = `millrace-compose-${free[0]}`
  for (const name of ['compose.yaml', 'compose.secure.yaml', 'n4.yaml', 'n4.secure.yaml'])
    writeFileSync(join(deploy, name), readFileSync(join(deploy, name), 'utf8').replace('millrace:local', project))
  const env = {
    ...process.env,
    ...Object.fromEntries(PORTS.map((name) => [`MILLRACE_${name}`, String(port(name))])),
    PATH: pathWithMillrace(directory),
    COMPOSE_PROJECT_NAME: project,
    XDG_STATE_HOME: join(directory, 'state'),
  }
  const shell = async (command: string, variables: object = {}): Promise<string> =>
    (await promisify(execFile)('sh', ['-c', command], { cwd: directory, env: { ...env, ...variables } })).stdout
  const compose = (args: string): Promise<string> => shell(`docker compose -f deploy/${file} ${args}`)
  onTestFinished(async () => {
    await compose(`-f deploy/${file.replace('compose', 'n4')} down --volumes --timeout 0`)
    await shell(`docker image rm --no-prune ${project}`)
    rmSync(directory, { recursive: true, force: true })
  }, WAIT.timeout)
  const follow = (words: string, variables?: object): Promise<string> => shell(commandOf('compose', words), variables)
  const bootstrap = [1, 2, 3].map((id) => `127.0.0.1:${port(`PORT_${id}`)}`)
  return { deploy, port, shell, compose, follow, bootstrap }
}

describe.skipIf(!hasEngine)('the recipes for Compose', { timeout: BUILD_TIMEOUT_MS }, () => {
  beforeAll(buildImage, BUILD_TIMEOUT_MS)

  it('change a setting while n1 is down, refuse a misspelled one, and add a fourth node', async () => {
    const { deploy, port, shell, compose, follow, bootstrap } = await openProject('compose.yaml')
    await follow('docker compose -f deploy/compose.yaml up')
    await using client = createClient({ bootstrap })
    const { admin } = client
    await admin.createTopic({ name: 'orders', partitions: 8 })
    const retentionOf = async (id: number) =>
      (await admin.brokerConfigs(id)).find(({ name }) => name === 'log.retention.hours')?.value
    const get = (name: string, path: string): Promise<Response> => fetch(`http://127.0.0.1:${port(name)}${path}`)
    expect(await compose('logs n1')).toContain(`"limitBytes":${2 ** 31}`)
    expect(await shell(`docker inspect -f '{{.HostConfig.LogConfig}}' ${await compose('ps -q n1')}`)).toContain(
      'max-size:20m',
    )

    const containers = await compose('ps -q')
    writeFileSync(join(deploy, 'settings.env'), 'MILLRACE_LOG_RETENTION_HUORS=72\n')
    await expect(follow('millrace cluster restart')).rejects.toThrow(
      /MILLRACE_LOG_RETENTION_HUORS.*No node was stopped/s,
    )
    expect(await compose('ps -q')).toBe(containers)
    rmSync(join(deploy, 'settings.env'))

    await compose('stop n1')
    await expect.poll(async () => (await get('REGISTRY_PORT_2', '/subjects')).json(), WAIT).toEqual([])
    await expect.poll(async () => (await get('CONSOLE_PORT_3', '/')).status, WAIT).toBe(200)
    await follow('echo MILLRACE_LOG_RETENTION_HOURS=72')
    expect(await follow('millrace cluster restart')).toContain('Restarted 3 nodes.')

    await follow('docker compose -f deploy/compose.yaml -f deploy/n4.yaml up')
    await follow('millrace cluster balance', { MILLRACE_BOOTSTRAP: bootstrap.join() })
    expect((await admin.describeTopic('orders')).partitions.flatMap(({ isr }) => isr)).toContain(4)
    expect(await Promise.all([1, 2, 3, 4].map(retentionOf))).toEqual(['72', '72', '72', '72'])
    await expect(follow('millrace cluster restart')).rejects.toThrow('The Compose files have no service n4')
    const all = 'millrace cluster restart --compose deploy/compose.yaml --compose deploy/n4.yaml'
    expect(await follow(all)).toContain('Restarted 4 nodes.')
  })

  it('add a fourth node to the secured cluster', async () => {
    const { deploy, port, shell, follow, bootstrap } = await openProject('compose.secure.yaml')
    await follow('millrace security init deploy/secure --containers')
    await follow('docker compose -f deploy/compose.secure.yaml up')
    await follow('millrace security init deploy/secure --nodes 4')
    await follow('sed')
    const restart = 'millrace cluster restart --compose deploy/compose.secure.yaml'
    expect(await follow(restart, { MILLRACE_BOOTSTRAP: bootstrap.join() })).toContain('Restarted 3 nodes.')
    await follow('docker compose -f deploy/compose.secure.yaml -f deploy/n4.secure.yaml up')

    await using client = createClient({
      ...(await connectionOptions(join(deploy, 'secure/admin.properties'))),
      bootstrap,
    })
    await client.admin.createTopic({ name: 'orders', partitions: 4, replicationFactor: 4 })
    const producer = client.producer()
    for (const partition of [0, 1, 2, 3]) await producer.send({ topic: 'orders', partition, value: 'v' })
    expect((await client.admin.describeTopic('orders')).partitions.map(({ leader }) => leader)).toContain(4)
    const status = (name: string, path: string): Promise<string> =>
      shell(
        `curl -s -o /dev/null -w '%{http_code}' --cacert deploy/secure/authority.pem https://127.0.0.1:${port(name)}${path}`,
      )
    await expect.poll(() => status('REGISTRY_PORT_3', '/subjects'), WAIT).toBe('401')
    await expect.poll(() => status('CONSOLE_PORT_2', '/'), WAIT).toMatch(/^(200|303|401)$/)
  })
})
