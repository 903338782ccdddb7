// Databases in versions that `@millrace/test-servers` does not have. micromamba installs them from conda-forge, once
// for each machine.
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { TEST_CACHE, type TestServer } from '@millrace/test-servers'
import { freePorts } from '@millrace/testing'
import { ScratchServer } from '../scratch-server.ts'

export type InstalledName = 'postgresql=12.3' | 'postgresql=14' | 'postgresql=18' | 'mysql-server=8'

/** Whether this machine can install the servers. If not, the tests that need them are skipped. */
export const CAN_INSTALL = spawnSync('micromamba', ['--version']).status === 0
if (!CAN_INSTALL)
  process.stdout.write(
    'Skipping tests that need PostgreSQL 12, 14 or 18, MySQL 8.4 or SeaweedFS. To get them, put micromamba on the PATH.\n',
  )

const run = promisify(execFile)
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
  const server = new ScratchServer()
  const [port = 0] = await freePorts(1)
  const installation = { home, port, directory: server.directory }
  chmodSync(server.directory, 0o777)
  // PostgreSQL accepts sessions only some time after it listens. SIGINT is its fast shutdown; SIGKILL would leave its
  // child processes running for a while.
  const ready = () => run(join(home, 'bin/pg_isready'), ['--host=127.0.0.1', `--port=${port}`]).then(Boolean)
  if (name.startsWith('postgresql'))
    await server.start({ command: await preparePostgres(installation), ready, endSignal: 'SIGINT' })
  else await server.start({ command: await prepareMysql(installation), ready: port, endSignal: 'SIGTERM' })
  return Object.assign(server, { settings: { ...LOGIN, PORT: String(port) } })
}
