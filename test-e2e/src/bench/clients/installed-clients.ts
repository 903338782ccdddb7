import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { npmInstall } from '../../harness/npm-install.ts'

export interface InstalledClient {
  readonly name: string
  /** The name of the client's driver file in `drivers/`, without the extension. */
  readonly driver: string
  readonly title: string
  readonly version: string
  /** A module that imports packages from the client's installation directory. */
  readonly module: string
}

interface Source {
  readonly title: string
  readonly package: string
  readonly version: string
  /**
   * For a drop-in replacement, the name of the original client. This package is installed under that name and runs the
   * original's benchmark code.
   */
  readonly replaces?: string
  /** Whether the client's install script downloads or compiles a native library. */
  readonly native?: boolean
}

const OWN_VERSION = 'this checkout'

export const CLIENTS: Readonly<Record<string, Source>> = {
  millrace: { title: 'Millrace', package: '@millrace/client', version: OWN_VERSION },
  'millrace-kafkajs': {
    title: '@millrace/kafkajs',
    package: '@millrace/kafkajs',
    version: OWN_VERSION,
    replaces: 'kafkajs',
  },
  kafkajs: { title: 'kafkajs', package: 'kafkajs', version: '2.2.4' },
  platformatic: { title: '@platformatic/kafka', package: '@platformatic/kafka', version: '2.20.0' },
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

/**
 * Installs a client into its own directory with npm, unless it is already installed. Throws with the reason on failure.
 */
export async function install(name: string): Promise<InstalledClient> {
  const source = CLIENTS[name]
  if (source === undefined)
    throw new Error(`There is no client "${name}". Use some of: ${Object.keys(CLIENTS).join(', ')}.`)
  const isOwn = source.version === OWN_VERSION
  const installedAs = source.replaces ?? source.package
  const directory = join(cache, isOwn ? name : `${name}-${source.version}`)
  const module = join(directory, 'load.js')
  if (isOwn || !existsSync(module)) {
    rmSync(directory, { recursive: true, force: true })
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'package.json'), '{ "private": true, "type": "module" }\n')
    const spec = `${installedAs}@${isOwn ? `file:${await findTarball(source.package)}` : source.version}`
    process.stderr.write(`Installing ${spec}\n`)
    const args = ['--prefix', directory, ...(source.native ? [] : ['--ignore-scripts']), spec]
    await npmInstall(args, { cwd: directory, env: { ...compilerSettings(), ...process.env } })
    // Write this file last, because it marks the installation as complete.
    writeFileSync(module, 'export const load = (name) => import(name)\n')
  }
  const manifest = join(directory, 'node_modules', installedAs, 'package.json')
  const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }
  return {
    name,
    driver: source.replaces ?? name,
    title: source.title,
    version,
    module: pathToFileURL(module).href,
  }
}

/**
 * Lets a native client compile without further downloads if its prebuilt library is unavailable: with the headers of
 * this Node.js, and with the system's OpenSSL and zlib.
 */
function compilerSettings(): NodeJS.ProcessEnv {
  const prefix = dirname(dirname(process.execPath))
  const hasHeaders = existsSync(join(prefix, 'include/node/node.h'))
  return { CKJS_LINKING: 'dynamic', ...(hasHeaders && { npm_config_nodedir: prefix }) }
}

let packing: Promise<{ readonly stdout: string }> | undefined

/** Packs this checkout at the first call, and returns the path of a package's tarball. */
async function findTarball(name: string): Promise<string> {
  packing ??= promisify(execFile)(process.execPath, [packScript, join(cache, 'packed')])
  const { stdout } = await packing
  const tarball = stdout.split('\n').find((path) => basename(path).startsWith(`${name.slice(1).replace('/', '-')}-`))
  if (tarball === undefined) throw new Error(`${packScript} made no tarball of ${name}.`)
  return tarball
}
