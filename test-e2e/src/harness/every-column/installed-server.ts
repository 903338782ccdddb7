// Databases in versions that `@millrace/test-servers` does not have. micromamba installs them from conda-forge, once
// for each machine.
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { isListening } from '@millrace/chaos/process'
import { TEST_CACHE, type TestServer } from '@millrace/test-servers'
import { freePorts } from '@millrace/testing'

export type InstalledName = 'postgresql=12.3' | 'postgresql=14' | 'postgresql=18' | 'mysql-server=8'

/** Whether this machine can install the servers. If not, the tests that need them are skipped. */
export const CAN_INSTALL = spawnSync('micromamba', ['--version']).status === 0
if (!CAN_INSTALL)
  process.stdout.write(
    'Skipping tests that need PostgreSQL 12, 14 or 18, MySQL 8.4 or SeaweedFS. To get them, put micromamba on the PATH.\n',
  )

const run = promisify(execFile)
const START_MS = 120_000
const LOGIN = { HOST: '127.0.0.1', USER: 'test', PASSWORD: 'test', DATABASE: 'test' }

/** Installs the server if it is missing. Concurrent tests share one installation. */
export async function ensureInstalled(name: InstalledName | 'seaweedfs=4.18' | 'redis-server'): Promise<string> {
  mkdirSync(TEST_CACHE, { recursive: true })
  const directory = join(TEST_CACHE, `conda-${name.replace('=', '-')}`)
  // The package of PostgreSQL 12 needs the time zones, but does not depend on them.
  const install = `[ -e "$0/.complete" ] || { rm -rf "$0" && micromamba create -y -q -p "$0" -c conda-forge "$1" tzdata && touch "$0/.complete"; }`
  await run('flock', [`${directory}.lock`, 'sh', '-c', install, directory, name])
  return directory
}

/**
 * Wraps a command to drop root privileges, because PostgreSQL refuses to run as root. The process keeps the
 * `dac_override` capability, so that it can traverse the parent directories of the installation.
 */
function withoutRoot(command: readonly string[]): readonly string[] {
  const rights = ['--securebits=+no_setuid_fixup', '--inh-caps=-all,+dac_override', '--ambient-caps=-all,+dac_override']
  const become = ['setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups', ...rights]
  return userInfo().uid === 0 ? [...become, ...command] : command
}

interface Installation {
  readonly home: string
  readonly directory: string
  readonly port: number
}

/** Initializes the data directory, and returns the command that runs the server. */
async function preparePostgres({ home, directory, port }: Installation): Promise<readonly string[]> {
  const data = join(directory, 'data')
  const passwords = join(directory, 'password')
  writeFileSync(passwords, LOGIN.PASSWORD)
  const login = [
    '--username=test',
    `--pwfile=${passwords}`,
    '--auth=scram-sha-256',
    '--encoding=UTF8',
    '--locale=C.UTF-8',
  ]
  const [program = '', ...args] = withoutRoot([join(home, 'bin/initdb'), `--pgdata=${data}`, '--no-sync', ...login])
  await run(program, args)
  const postgres = join(home, 'bin/postgres')
  const [alone = '', ...options] = withoutRoot([postgres, '--single', '-D', data, 'postgres'])
  execFileSync(alone, options, { input: 'CREATE DATABASE test\n', stdio: ['pipe', 'ignore', 'pipe'] })
  const server = [postgres, '-D', data, '-p', String(port)]
  const settings = [
    'listen_addresses=127.0.0.1',
    'unix_socket_directories=',
    'wal_level=logical',
    'jit=off',
    'fsync=off',
  ]
  return withoutRoot([...server, ...settings.flatMap((setting) => ['-c', setting])])
}

async function prepareMysql({ home, directory, port }: Installation): Promise<readonly string[]> {
  const users = join(directory, 'users.sql')
  const statements = [
    'CREATE DATABASE test',
    "CREATE USER test@'%' IDENTIFIED BY 'test'",
    "GRANT ALL ON *.* TO test@'%' WITH GRANT OPTION",
  ]
  writeFileSync(users, statements.map((sql) => `${sql};\n`).join(''))
  const common = ['--no-defaults', `--user=${userInfo().username}`, `--basedir=${home}`, `--datadir=${directory}/data`]
  const program = join(home, 'bin/mysqld')
  await run(program, [...common, '--initialize-insecure', `--init-file=${users}`])
  const network = ['--bind-address=127.0.0.1', `--port=${port}`, `--socket=${directory}/socket`, '--mysqlx=OFF']
  const log = ['--server-id=1', '--log-bin=binlog', '--binlog-row-metadata=FULL']
  return [program, ...common, ...network, ...log, '--secure-file-priv=NULL', '--skip-name-resolve']
}

/** Starts the server with an empty data directory on a free local port. */
export async function startInstalled(name: InstalledName): Promise<Pick<TestServer, 'settings'> & AsyncDisposable> {
  const home = await ensureInstalled(name)
  const directory = mkdtempSync(join(tmpdir(), `millrace-${name.split('=')[0]}-`))
  chmodSync(directory, 0o777)
  const [port = 0] = await freePorts(1)
  const isPostgres = name.startsWith('postgresql')
  const [program = '', ...args] = await (isPostgres ? preparePostgres : prepareMysql)({ home, directory, port })
  const log = openSync(join(directory, 'log'), 'a')
  const child = spawn(program, args, { stdio: ['ignore', log, log] })
  closeSync(log)
  const dispose = async (): Promise<void> => {
    await stopProcess(child)
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await waitUntilReady(child, isPostgres ? () => acceptsSessions(home, port) : () => isListening(port))
  } catch (error) {
    const output = readFileSync(join(directory, 'log'), 'utf8')
    await dispose()
    throw new Error(`${name} does not start: ${output.slice(-2_000)}`, { cause: error })
  }
  return { settings: { ...LOGIN, PORT: String(port) }, [Symbol.asyncDispose]: dispose }
}

async function stopProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const gone = once(child, 'exit')
  // Stop MySQL with SIGTERM, and PostgreSQL with SIGINT (fast shutdown). SIGKILL would leave PostgreSQL's child
  // processes running for a while.
  child.kill(child.spawnargs.some((arg) => arg.endsWith('mysqld')) ? 'SIGTERM' : 'SIGINT')
  await gone
}

/** Rejects if the server exits, or is not ready in time. */
export async function waitUntilReady(child: ChildProcess, isReady: () => Promise<boolean>): Promise<void> {
  for (const end = Date.now() + START_MS; Date.now() < end && child.exitCode === null; await sleep(100))
    if (await isReady()) return
  throw new Error('it is not ready')
}

/** Whether PostgreSQL accepts sessions, which it does only some time after it starts listening. */
function acceptsSessions(home: string, port: number): Promise<boolean> {
  return run(join(home, 'bin/pg_isready'), ['--host=127.0.0.1', `--port=${port}`]).then(
    () => true,
    () => false,
  )
}
