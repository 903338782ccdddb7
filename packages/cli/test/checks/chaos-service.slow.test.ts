import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { MAIN, run } from '../command.ts'

const SERVICE = join(import.meta.dirname, '../../../node/testing/test/programs/copy-service.cjs')
const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-service-'))
afterAll(() => rmSync(directory, { recursive: true }))
const orders = join(directory, 'orders.txt')
writeFileSync(orders, 'ann:1\nann:<b>\nann:3\n')
const CHECK = ['chaos', 'service', '--input', `orders=${orders}`, '-K', ':', '--output', 'invoices', '-o', directory]

it('reports a finding as JSON and as a page, with the command that repeats it', async () => {
  const options = ['--guarantee', 'exactly-once', '--scenario', 'kill-before-commit', '--json']
  const { code, stdout } = await run([...CHECK, ...options, '--', 'node', SERVICE, '--version'])
  expect(code).toBe(1)
  expect((JSON.parse(stdout) as { runs: unknown[] }).runs.at(-1)).toMatchObject({
    finding: { differences: [{ kind: 'doubled', record: 'key "ann" "<b>"', actual: 2 }] },
    repeat: `millrace chaos service --input orders=${orders} --key-separator : --output invoices --guarantee exactly-once --scenario kill-before-commit -- node ${SERVICE} --version`,
  })
  const page = readFileSync(join(directory, 'report.html'), 'utf8')
  expect(page).toContain('1 doubled record')
  expect(page).not.toContain('<b>')
})

it.each([
  [['--scenario', 'sigtrem'], 'Did you mean sigterm?'],
  [['--timeout', 'soon'], 'is not a duration'],
  [['--partitions', '0'], '--partitions must be'],
  [['--input', 'orders'], 'is not TOPIC=FILE'],
])('refuses %j', async (args, message) => {
  expect(await run([...CHECK, ...args, '--', 'true'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message) as string,
  })
})

it.each([
  ['SIGINT', 130],
  ['SIGKILL', null],
] as const)('leaves no grandchild behind after %s', async (signal, code) => {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const program = `process.on('SIGTERM', () => {}); net.connect(${(server.address() as AddressInfo).port}, '127.0.0.1')`
  const command = spawn(process.execPath, [MAIN, ...CHECK, '--', `node -e "${program}" & wait`], {
    env: { ...process.env, TMPDIR: directory },
  })
  const [socket] = (await once(server, 'connection')) as [Socket]
  command.kill(signal)
  await Promise.all([once(socket.resume(), 'close'), once(command, 'exit')])
  expect(command.exitCode).toBe(code)
})
