import { execFile, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

export interface InstalledClient {
  /** The file that drives it, without its ending. */
  readonly name: string
  readonly title: string
  readonly version: string
  /** A module that imports packages from its folder. */
  readonly module: string
  readonly packages: number
  readonly bytes: number
}

interface Source {
  readonly title: string
  readonly package: string
  readonly version: string
  /** Its install script downloads a native library, or compiles it. */
  readonly native?: boolean
}

export const CLIENTS: Readonly<Record<string, Source>> = {
  millrace: { title: 'Millrace', package: '@millrace/client', version: 'this checkout' },
  kafkajs: { title: 'kafkajs', package: 'kafkajs', version: '2.2.4' },
  platformatic: { title: '@platformatic/kafka', package: '@platformatic/kafka', version: '2.15.0' },
  kafkats: { title: '@kafkats/client', package: '@kafkats/client', version: '0.12.0' },
  confluent: {
    title: 'Confluent',
    package: '@confluentinc/kafka-javascript',
    version: '1.11.1',
    native: true,
  },
}

const cache = fileURLToPath(new URL('../../../../.cache/clients', import.meta.url))
const packScript = fileURLToPath(new URL('../../../../scripts/pack.ts', import.meta.url))
const INSTALL_TIMEOUT_MS = 20 * 60_000

/** Installs a client with npm into a folder of its own, unless it is there. Throws with the reason if that fails. */
export async function install(name: string): Promise<InstalledClient> {
  const source = CLIENTS[name]
  if (source === undefined)
    throw new Error(`There is no client "${name}". Use some of: ${Object.keys(CLIENTS).join(', ')}.`)
  const isOwn = name === 'millrace'
  const folder = join(cache, isOwn ? name : `${name}-${source.version}`)
  const module = join(folder, 'load.js')
  if (isOwn || !existsSync(module)) {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }\n')
    const spec = isOwn ? await packMillrace(folder) : `${source.package}@${source.version}`
    await npmInstall(folder, spec, source.native === true)
    // Written last: it shows that the folder is complete.
    writeFileSync(module, 'export const load = (name) => import(name)\n')
  }
  const manifest = join(folder, 'node_modules', source.package, 'package.json')
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
  return { name, title: source.title, version, module: pathToFileURL(module).href, ...sizeOf(folder) }
}

/** Makes the package that users install from this checkout, and returns the path of its tarball. */
async function packMillrace(folder: string): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [packScript, join(folder, 'packed')])
  const tarball = stdout.split('\n').find((path) => basename(path).startsWith('millrace-client-'))
  if (tarball === undefined) throw new Error(`${packScript} made no tarball of @millrace/client.`)
  return tarball
}

async function npmInstall(folder: string, spec: string, runsScripts: boolean): Promise<void> {
  process.stderr.write(`Installing ${spec}\n`)
  const quiet = ['--no-audit', '--no-fund', '--loglevel', 'error']
  const args = ['install', '--prefix', folder, ...quiet, ...(runsScripts ? [] : ['--ignore-scripts']), spec]
  const npm = spawn('npm', args, {
    shell: process.platform === 'win32',
    cwd: folder,
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: INSTALL_TIMEOUT_MS,
  })
  let said = ''
  npm.stderr.on('data', (chunk: Buffer) => (said = (said + chunk.toString()).slice(-10_000)))
  const code = await new Promise((resolve, reject) => npm.once('error', reject).once('close', resolve))
  if (code !== 0) throw new Error(`npm could not install ${spec}: ${said.trim().split('\n').at(-1) ?? ''}`)
}

function sizeOf(folder: string): { readonly packages: number; readonly bytes: number } {
  const modules = join(folder, 'node_modules')
  const lock = JSON.parse(readFileSync(join(modules, '.package-lock.json'), 'utf8')) as { packages: object }
  return { packages: Object.keys(lock.packages).length, bytes: folderBytes(modules) }
}

function folderBytes(folder: string): number {
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0)
}
