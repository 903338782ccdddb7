// The part of `installation.test.ts` that follows the manual page "Write a connector", using the commands and files
// from that page.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { freePort } from '../../../packages/cli/test/dev-ports.ts'
import { freePorts } from '../../../packages/node/testing/src/ports.ts'
import { outerEnvironment } from '../../../packages/node/testing/test/run-program.ts'

const root = join(import.meta.dirname, '../../..')
const SECTIONS = readFileSync(join(root, 'docs/connect/writing.md'), 'utf8').split(/^## /m)

function blocks(heading: string, language: string): readonly string[] {
  const section = SECTIONS.find((candidate) => candidate.startsWith(`${heading}\n`))
  if (section === undefined) throw new Error(`docs/connect/writing.md has no section "${heading}"`)
  const found = section.matchAll(new RegExp(`^\`\`\`${language}.*?\\n(.*?)\\n\`\`\`$`, 'gms'))
  return Array.from(found, ([, text = '']) => text)
}

const [CREATE = ''] = blocks('Create the package', 'sh')
const [CONNECTOR = ''] = blocks('Write a source connector', 'ts')
const [TEST = ''] = blocks('Test the connector', 'ts')
const [PACKAGE = ''] = blocks('Package the connector', 'sh')
const [COMPILE = ''] = PACKAGE.split('\n')
const [INSTALL = '', DEV = '', , CREATE_CONNECTOR = ''] = blocks('Run the connector', 'sh')

const POLL = { timeout: 240_000, interval: 500 }
const env = {
  ...outerEnvironment(),
  PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
  npm_config_audit: 'false',
}

async function shell(cwd: string, commands: string): Promise<string> {
  const running = promisify(execFile)('sh', ['-ec', commands], { cwd, env })
  const { stdout } = await running.catch((error: Error & { stdout: string }) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })
  return stdout
}

/** Defines the tests. `directory` must not exist yet, and `tarballs` resolves with the tarball directory. */
export function testOwnConnector(directory: string, tarballs: () => Promise<string>, timeoutMs: number): void {
  const [connector, worker] = [join(directory, 'millrace-connect-events'), join(directory, 'worker')]
  let addresses: { readonly bootstrap: string; readonly url: string }
  let stop: (() => Promise<unknown>) | undefined

  beforeAll(async () => {
    mkdirSync(join(directory, 'millrace'), { recursive: true })
    symlinkSync(await tarballs(), join(directory, 'millrace', 'tarballs'))
    await shell(directory, CREATE)
    writeFileSync(join(connector, 'events.ts'), CONNECTOR)
    await shell(connector, PACKAGE)
    await shell(connector, INSTALL)
    await addOwnCopy()
    const [port, [rest]] = [await freePort(3), await freePorts(1)]
    addresses = { bootstrap: `127.0.0.1:${port}`, url: `http://127.0.0.1:${rest}` }
    const options = { cwd: worker, env, detached: true }
    const dev = spawn('sh', ['-c', `${DEV} ${rest} --port ${port}`], {
      ...options,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const ended = once(dev, 'close')
    dev.stdout.resume()
    stop = async () => {
      if (dev.exitCode === null) process.kill(-(dev.pid as number), 'SIGTERM')
      await ended
    }
    const answers = (): Promise<boolean> =>
      fetch(`${addresses.url}/connectors`).then(
        ({ ok }) => ok,
        () => false,
      )
    while (!(await answers()) && dev.exitCode === null) await sleep(POLL.interval)
  }, timeoutMs)

  afterAll(() => stop?.())

  /**
   * Installs a second connector package. It imports `@millrace/connect` from the first connector's `node_modules`,
   * rather than from the worker's.
   */
  async function addOwnCopy(): Promise<void> {
    const own = join(connector, 'own-copy')
    mkdirSync(own)
    cpSync(join(root, 'packages/connect/connect/test/programs/own-copy.ts'), join(own, 'index.ts'))
    writeFileSync(join(own, 'package.json'), JSON.stringify({ type: 'module' }))
    await shell(connector, COMPILE.replace('events.ts', 'own-copy/index.ts'))
    symlinkSync(own, join(worker, 'node_modules', 'millrace-connect-own-copy'))
  }

  it('is installed without further packages', () => {
    const manifest = readFileSync(join(connector, 'node_modules/@millrace/connect/package.json'), 'utf8')
    expect(JSON.parse(manifest)).toHaveProperty('dependencies', {})
  })

  it('passes the test of the manual', async () => {
    writeFileSync(join(connector, 'events.test.ts'), TEST)
    symlinkSync(realpathSync(join(root, 'node_modules', 'vitest')), join(connector, 'node_modules', 'vitest'))
    const output = await shell(connector, 'node node_modules/vitest/vitest.mjs run --no-color --testTimeout=250000')
    expect(output).toMatch(/Tests +1 passed/)
  })

  it('runs in a worker', async () => {
    const all = [
      { id: 1, name: 'ada' },
      { id: 2, name: 'bob' },
    ]
    await using service = createServer((request, response) => {
      const after = Number(new URL(request.url ?? '', 'http://localhost').searchParams.get('after'))
      response.setHeader('connection', 'close').end(JSON.stringify(all.filter(({ id }) => id > after)))
    })
    await once(service.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
    await shell(worker, `${CREATE_CONNECTOR.replace(/url=\S+/, `url=${url}`)} --url ${addresses.url}`)
    const offsets = async (): Promise<unknown> => (await fetch(`${addresses.url}/connectors/events/offsets`)).json()
    await expect.poll(offsets, POLL).toMatchObject({ offsets: [{ offset: { id: 2 } }] })
    const read = await shell(
      worker,
      `npx millrace consume events --from earliest --count 2 --bootstrap ${addresses.bootstrap}`,
    )
    expect(read).toMatch(/ada.*bob/s)
    await fetch(`${addresses.url}/connectors/events`, { method: 'DELETE' })
  })

  it('can use the schemas, constants and functions of its own copy of the package', async () => {
    const create = `npx millrace connector create --url ${addresses.url}`
    await shell(worker, `${create} prices --set connector.class=prices`)
    await shell(worker, `${create} lines --set connector.class=lines --set topics=prices`)
    const file = join(worker, 'prices.txt')
    const stored = (): string => (existsSync(file) ? readFileSync(file, 'utf8') : '')
    await expect.poll(stored, POLL).toBe('[null,"12.50","EUR"]\n["pen",null]\n')
  })
}
