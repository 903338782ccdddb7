// Starts a temporary PostgreSQL server, and creates a separate database for each run of the shop.
import { execFile, execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chownSync, existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Client } from 'pg'
import { freePort, untilReady } from './network.ts'
import { Program, type ProgramOptions } from './program.ts'

const run = promisify(execFile)

/** Where Debian, Homebrew and Postgres.app install the server programs, which are not on the PATH. */
const INSTALLATIONS = [
  '/usr/lib/postgresql/*/bin/initdb',
  '{/opt/homebrew,/usr/local,/home/linuxbrew/.linuxbrew}/opt/postgresql*/bin/initdb',
  '/Applications/Postgres.app/Contents/Versions/*/bin/initdb',
]
const NOT_INSTALLED = `The shop needs PostgreSQL, but found neither its server programs nor a running Docker engine. Do one of these:
  - Install it: apt install postgresql, or brew install postgresql@17
  - Start Docker.
  - Pass a server that has wal_level=logical: --database postgres://USER:PASSWORD@HOST/postgres`

export interface DatabaseServer {
  readonly url: string
  /** Stops the server and deletes its data. */
  close(): Promise<void>
}

interface ServerSettings {
  readonly directory: string
  readonly port: number
  readonly password: string
}

/** Starts an empty PostgreSQL server on a free port, with the installed programs or else with Docker. */
export async function startDatabase(): Promise<DatabaseServer> {
  if (!(await canStartDatabase())) throw new Error(NOT_INSTALLED)
  const binaries = findBinaries()
  const directory = mkdtempSync(join(tmpdir(), 'millrace-shop-postgres-'))
  const settings = { directory, port: await freePort(), password: randomBytes(16).toString('hex') }
  const url = `postgres://shop:${settings.password}@127.0.0.1:${settings.port}/postgres`
  let server: Program | undefined
  const close = async (): Promise<void> => {
    await server?.stop('SIGINT')
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    const options = binaries === undefined ? inDocker(settings) : await onThisMachine(binaries, settings)
    server = new Program({ ...options, log: join(directory, 'postgres.log'), killSignal: 'SIGQUIT' })
    server.start()
    await untilReady('PostgreSQL', server, () => query(url, 'SELECT 1'))
    return { url, close }
  } catch (error) {
    await close()
    throw error
  }
}

export async function canStartDatabase(): Promise<boolean> {
  return findBinaries() !== undefined || (await hasDocker())
}

function findBinaries(): string | undefined {
  const onPath = (process.env['PATH'] ?? '').split(delimiter)
  const installed = globSync(INSTALLATIONS).map(dirname).sort().reverse()
  const hasServer = (directory: string): boolean =>
    ['initdb', 'postgres'].every((name) =>
      existsSync(join(directory, process.platform === 'win32' ? `${name}.exe` : name)),
    )
  return [...onPath, ...installed].find(hasServer)
}

function hasDocker(): Promise<boolean> {
  return run('docker', ['info'], { timeout: 20_000 }).then(
    () => true,
    () => false,
  )
}

async function onThisMachine(
  binaries: string,
  { directory, port, password }: ServerSettings,
): Promise<Omit<ProgramOptions, 'log'>> {
  // PostgreSQL refuses to run as root.
  const nobody = (flag: string): number => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }))
  const owner = process.getuid?.() === 0 ? { uid: nobody('-u'), gid: nobody('-g') } : undefined
  writeFileSync(join(directory, 'password'), password)
  if (owner !== undefined) for (const name of ['.', 'password']) chownSync(join(directory, name), owner.uid, owner.gid)
  const options = { ...owner, cwd: directory, env: { ...process.env, LC_ALL: 'C' } }
  const login = ['--username=shop', '--pwfile=password', '--auth=scram-sha-256']
  await run(join(binaries, 'initdb'), ['--pgdata=data', '--encoding=UTF8', '--no-sync', ...login], options)
  const settings = [
    `--port=${port}`,
    '--listen_addresses=127.0.0.1',
    '--unix_socket_directories=',
    '--wal_level=logical',
  ]
  return { ...options, command: [join(binaries, 'postgres'), '-D', 'data', ...settings] }
}

function inDocker({ port, password }: ServerSettings): Omit<ProgramOptions, 'log'> {
  const options = ['--rm', `--publish=127.0.0.1:${port}:5432`, '--env=POSTGRES_USER=shop', '--env=POSTGRES_PASSWORD']
  return {
    command: ['docker', 'run', ...options, 'postgres:17', '--wal_level=logical'],
    env: { POSTGRES_PASSWORD: password },
  }
}

/** Creates a new database with the shop's tables, and resolves with its URL. Nothing else on the server is changed. */
export async function createDatabase(serverUrl: string): Promise<string> {
  const [setting] = await query<{ wal_level: string }>(serverUrl, 'SHOW wal_level')
  if (setting?.wal_level !== 'logical')
    throw new Error('Change data capture needs wal_level=logical. Set it in postgresql.conf, and restart PostgreSQL.')
  const name = `shop_${randomBytes(4).toString('hex')}`
  await query(serverUrl, `CREATE DATABASE ${name}`)
  const url = new URL(serverUrl)
  url.pathname = name
  await query(url.href, readFileSync(new URL('../tables.sql', import.meta.url), 'utf8'))
  return url.href
}

/** Drops the shop's database and its replication slot. A leftover slot would make the server retain its WAL forever. */
export async function dropDatabase(serverUrl: string, url: string): Promise<void> {
  const name = new URL(url).pathname.slice(1)
  // The slot cannot be dropped until the server has noticed that its connector is gone.
  const activeSlots = `SELECT FROM pg_replication_slots WHERE database = '${name}' AND active`
  for (let attempt = 0; attempt < 100 && (await query(serverUrl, activeSlots)).length > 0; attempt++) await sleep(100)
  await query(serverUrl, `DROP DATABASE ${name} WITH (FORCE)`)
}

export async function query<Row>(url: string, statement: string): Promise<Row[]> {
  const client = new Client({ connectionString: url, connectionTimeoutMillis: 30_000 })
  try {
    await client.connect()
    return (await client.query(statement)).rows as Row[]
  } finally {
    await client.end()
  }
}
