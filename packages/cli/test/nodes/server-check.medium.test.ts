import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { nodeSettings } from '../../src/node-settings.ts'
import { run } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-check-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

const BROKER = [
  'node.id=4',
  'process.roles=broker',
  'controller.quorum.bootstrap.servers=n1:9093',
  'listeners=INTERNAL://0.0.0.0:9092,HOST://0.0.0.0:19092',
  'advertised.listeners=INTERNAL://n4:9092,HOST://127.0.0.1:9095',
  'listener.security.protocol.map=INTERNAL:PLAINTEXT,HOST:PLAINTEXT,CONTROLLER:PLAINTEXT',
  'controller.listener.names=CONTROLLER',
  `log.dirs=${join(directory, 'data').replaceAll('\\', '/')}`,
]

const check = (...more: string[]) =>
  run(['server', '--check', ...[...BROKER, ...more].flatMap((setting) => ['--override', setting])])

it.each([
  [[], 19_093],
  [['http.listener=:19093'], 19_094],
  [['listeners=INTERNAL://0.0.0.0:9092,HOST://0.0.0.0:9095'], 19_092],
  [['listeners=INTERNAL://10.0.0.4:9092,HOST://127.0.0.1:19092'], 19_092],
])('a broker with %j listens for other nodes at port %i, which it does not use otherwise', (more, port) => {
  const { peer } = nodeSettings({ override: [...BROKER, ...more] }).config ?? {}
  expect([peer?.bind.port, peer?.advertised.port]).toEqual([port, port])
})

it('server --check accepts valid settings, and creates nothing', async () => {
  expect(await check()).toMatchObject({ code: 0, stdout: 'The settings of node 4 are valid.\n' })
  expect(readdirSync(directory)).not.toContain('data')
})

it.each([
  [['log.retention.huors=1'], 'log.retention.hours'],
  [['http.listener=:8080', 'console.listener=127.0.0.1:8080'], 'Both http.listener and console.listener'],
  [
    [
      'listener.security.protocol.map=INTERNAL:PLAINTEXT,HOST:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type=PEM',
      'ssl.client.auth=none',
      'ssl.keystore.location=missing.pem',
    ],
    'missing.pem',
  ],
])('server --check refuses %j', async (more, cause) => {
  expect(await check(...more)).toMatchObject({ code: 1, stderr: expect.stringContaining(cause) })
})

it('server --check refuses the directory of another node', async () => {
  const other = join(directory, 'other').replaceAll('\\', '/')
  mkdirSync(other)
  writeFileSync(join(other, 'meta.properties'), 'version=1\nformat=millrace-1\nnode.id=3\n')
  expect(await check(`log.dirs=${other}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('belongs to node 3'),
  })
})
