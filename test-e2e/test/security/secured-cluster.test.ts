// Runs the first example of docs/operate/security.md, on other ports.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { freePort } from '../../../packages/cli/test/dev-ports.ts'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'

const page = readFileSync(fileURLToPath(new URL('../../../docs/operate/security.md', import.meta.url)), 'utf8')
const run = promisify(execFile)

it('the first example of the page about security leads to a record in a secured cluster', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-first-security-'))
  const env = { ...process.env, PATH: pathWithMillrace(directory) }
  const shell = (script: string): Promise<{ readonly stdout: string }> =>
    run('bash', ['-e', '-c', script], { cwd: directory, env })

  const port = await freePort(3)
  const example = /```sh\n(.*?)```/s.exec(page)?.[1] ?? ''
  const [start = '', use = ''] = example
    .replace('security init secure', `security init secure --port ${port}`)
    .split('\n\n')
  // Use a separate process group, so that one signal stops all nodes.
  const nodes = spawn('bash', ['-c', `${start}\nwait`], { cwd: directory, env, detached: true, stdio: 'ignore' })
  try {
    const isUp = (): Promise<boolean> =>
      shell('millrace health --command-config secure/admin.properties').then(
        () => true,
        () => false,
      )
    while (!(await isUp())) await sleep(200)
    const { stdout } = await shell(use)
    expect(stdout).toBe('Created topic orders.\norder 1\n')
  } finally {
    process.kill(-(nodes.pid as number), 'SIGKILL')
    await once(nodes, 'exit')
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
  }
})
