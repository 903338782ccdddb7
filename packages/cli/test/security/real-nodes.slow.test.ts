import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { run } from '../command.ts'
import { Running } from '../running-server.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-nodes-'))
const at = (name: string): string => join(directory, name)
const [kafka = '', controller, peer] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
const TLS = [
  'ssl.keystore.type=PEM',
  `ssl.keystore.location=${at('node.pem')}`,
  'ssl.truststore.type=PEM',
  `ssl.truststore.location=${at('intermediate.crt')}`,
]
const nodes = new AsyncDisposableStack()

function issue(name: string, issuer: string | null, ...extensions: readonly string[]): void {
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=${name}`
  const files = `-keyout ${name}.key -out ${name}.crt${issuer === null ? '' : ` -CA ${issuer}.crt -CAkey ${issuer}.key`}`
  const args = [...`${request} ${files}`.split(' '), ...extensions.flatMap((extension) => ['-addext', extension])]
  execFileSync('openssl', args, { cwd: directory, stdio: 'ignore' })
}

function write(name: string, lines: readonly string[]): string {
  writeFileSync(at(name), lines.join('\n'))
  return at(name)
}

function start(id: number, role: string, listeners: string): Running {
  const settings = write(`${id}.properties`, [
    `node.id=${id}`,
    `process.roles=${role}`,
    `listeners=${listeners}`,
    `controller.quorum.voters=1@${controller}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL',
    'ssl.client.auth=required',
    'peer.principals=User:CN=node',
    `log.dirs=${at(`data/${id}`)}`,
    ...TLS,
  ])
  return nodes.use(new Running('server', '--config', settings))
}

beforeAll(async () => {
  issue('root', null, 'basicConstraints=critical,CA:TRUE')
  issue('intermediate', 'root', 'basicConstraints=critical,CA:TRUE')
  issue('node', 'intermediate', 'basicConstraints=critical,CA:FALSE', 'subjectAltName=IP:127.0.0.1')
  write(
    'node.pem',
    ['node.key', 'node.crt', 'intermediate.crt'].map((name) => readFileSync(at(name), 'utf8')),
  )
  start(1, 'controller', `CONTROLLER://${controller}`)
  await start(2, 'broker', `SSL://${kafka},CONTROLLER://${peer}`).line('node ready')
}, 120_000)

afterAll(async () => {
  await nodes.disposeAsync()
  rmSync(directory, { recursive: true, force: true })
}, 120_000)

it('nodes and commands trust an intermediate CA without its root', async () => {
  const config = write('client.properties', ['security.protocol=SSL', ...TLS])
  expect(await run(['topic', 'create', 'orders', '-b', kafka, '--command-config', config])).toMatchObject({ code: 0 })
})

it('other local users can read none of the data and metadata', () => {
  const names = readdirSync(at('data'), { recursive: true, encoding: 'utf8' })
  const modeOf = (name: string): number => statSync(at(`data/${name}`), { throwIfNoEntry: false })?.mode ?? 0
  expect(names.length).toBeGreaterThan(10)
  expect(names.filter((name) => (modeOf(name) & 0o007) !== 0)).toEqual([])
})
