// Runs docs/operate/production.md on loopback, with a directory as the bucket. The test starts the nodes in place of
// systemd, and uses the packages of the workspace instead of installing them.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { httpPort } from '../../../packages/cli/src/node-ports.ts'
import { freePort } from '../../../packages/cli/test/dev-ports.ts'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'

const ROOT = join(import.meta.dirname, '../../..')
const PAGE = readFileSync(join(ROOT, 'docs/operate/production.md'), 'utf8')
const STARTUP = { timeout: 60_000, interval: 500 }

/** Returns the first code block under a heading. */
function block(heading: string): string {
  const code = /^```\w+\n(.*?)^```/ms.exec(PAGE.split(`\n## ${heading}\n`)[1] ?? '')?.[1]
  if (code === undefined) throw new Error(`docs/operate/production.md has no code under "${heading}"`)
  return code
}

test('the production guide leads to a secured cluster with a backup, metrics and a working application', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'millrace-production-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 10 }))
  const env = { ...process.env, PATH: pathWithMillrace(cwd) }
  const shell = async (script: string): Promise<string> =>
    (await promisify(execFile)('bash', ['-e', '-c', script], { cwd, env })).stdout
  const get = (port: number, path: string): Promise<string> =>
    vi.waitFor(() => shell(`curl --fail --cacert secure/authority.pem https://127.0.0.1:${port}${path}`), STARTUP)

  const [port, consolePort] = [await freePort(3), await freePort(3)]
  await shell(
    block('Generate the configuration')
      .replace(/--hosts \S+/, `--port ${port}`)
      .replace(/--bucket \S+/, '--bucket bucket'),
  )
  for (const index of [0, 1, 2]) {
    const listener = `console.listener=127.0.0.1:${consolePort + index}`
    const args = ['server', '--config', `secure/node-${index + 1}.properties`, '--override', listener]
    const node = spawn('millrace', args, { cwd, env, stdio: 'ignore' })
    const exited = once(node, 'exit')
    onTestFinished(async () => {
      node.kill('SIGKILL')
      await exited
    })
  }
  for (const index of [0, 1, 2]) await get(httpPort(port + index), '/readyz')

  const steps = ['Check the cluster and its backups', 'Set up monitoring', 'Give an application access'].map(block)
  const output = await shell(steps.join('').replace('kafka-1.example:8080', `127.0.0.1:${httpPort(port)}`))
  expect(output).toContain('is intact')
  expect(output).toContain('millrace_broker_leaders')
  expect(await get(consolePort, '/login')).toContain('password')

  symlinkSync(join(ROOT, 'test-e2e/node_modules'), join(cwd, 'node_modules'))
  writeFileSync(join(cwd, 'shop.mts'), block('Run the application'))
  expect(await shell(`"${process.execPath}" shop.mts`)).toBe('order 1\n')
})
