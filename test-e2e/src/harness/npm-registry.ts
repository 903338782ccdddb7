// An npm registry on loopback, and the package managers that install from it.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'

const CACHE = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'millrace-tests')
const TOOLS = join(CACHE, 'npm-registry', 'node_modules')

/** Whether `npm run setup -- npm-registry` has installed Verdaccio and Yarn. */
export const HAS_NPM_REGISTRY = existsSync(TOOLS)

export const PNPM = ['node', join(import.meta.dirname, '../../../scripts/run.mjs'), 'pnpm']
export const YARN_1 = ['node', join(TOOLS, 'yarn/bin/yarn.js')]
export const YARN_4 = ['node', join(TOOLS, '@yarnpkg/cli-dist/bin/yarn.js')]

export interface NpmRegistry {
  readonly url: string
  /** The environment of a user who knows only this registry, and has empty caches and no other credentials. */
  readonly env: NodeJS.ProcessEnv
  stop(): Promise<void>
}

/**
 * Starts a Verdaccio npm registry. It hosts Millrace's packages, and proxies all other packages from the registry that
 * this machine normally uses.
 */
export async function startNpmRegistry(directory: string, port: number): Promise<NpmRegistry> {
  const upstream = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim()
  const own = { access: '$all', publish: '$all' }
  const config = {
    storage: 'storage',
    listen: `127.0.0.1:${port}`,
    max_body_size: '100mb',
    web: { enable: false },
    uplinks: { upstream: { url: upstream, maxage: '1d', timeout: '5m', max_fails: 100 } },
    packages: { millrace: own, '@millrace/*': own, '**': { access: '$all', proxy: 'upstream' } },
    log: { type: 'stdout', level: 'error' },
  }
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, 'config.yaml'), JSON.stringify(config))
  const args = [join(TOOLS, 'verdaccio/bin/verdaccio'), '--config', join(directory, 'config.yaml')]
  const server = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  const ended = once(server, 'exit')
  await Promise.race([once(server, 'message'), ended])
  if (!server.connected) throw new Error('Verdaccio has ended before it listened. See its output above.')
  const url = `http://${config.listen}/`
  return {
    url,
    env: createUser(join(directory, 'home'), url),
    async stop() {
      server.kill('SIGKILL')
      await ended
    },
  }
}

function createUser(home: string, url: string): NodeJS.ProcessEnv {
  mkdirSync(home)
  // npm needs a token to publish. Verdaccio treats an unknown token as an anonymous user.
  const settings = [
    `registry=${url}`,
    `${url.slice('http:'.length)}:_authToken=none`,
    'audit=false',
    'update-notifier=false',
  ]
  writeFileSync(join(home, '.npmrc'), settings.join('\n'))
  writeFileSync(join(home, '.yarnrc'), `registry "${url}"\ndisable-self-update-check true\n`)
  return {
    HOME: home,
    PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`,
    YARN_NPM_REGISTRY_SERVER: url,
    YARN_UNSAFE_HTTP_WHITELIST: '127.0.0.1',
    YARN_ENABLE_TELEMETRY: 'false',
    // By default, Yarn and pnpm refuse versions that were only just published.
    YARN_NPM_MINIMAL_AGE_GATE: '0',
    pnpm_config_minimum_release_age: '0',
  }
}
