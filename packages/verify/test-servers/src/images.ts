// Describes how to run each server's official container image, with the same settings as the script that starts the
// server locally.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ServerName, SERVERS_DIRECTORY } from './test-server.ts'

export interface Image {
  readonly name: string
  /** The port inside the container. */
  readonly port: number
  readonly command?: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly files?: readonly { readonly source: string; readonly target: string }[]
  /**
   * A shell command that succeeds once the server accepts clients. It must use TCP, because a database already listens
   * on its Unix socket while it initializes.
   */
  readonly probe: string
  /** Returns the connection settings other than `HOST` and `PORT`. */
  readonly settings: (address: string) => Readonly<Record<string, string>>
}

function readLines(file: string): readonly string[] {
  return readFileSync(join(SERVERS_DIRECTORY, file), 'utf8').trim().split('\n')
}

function database(scheme: string): Image['settings'] {
  return (address) => ({
    USER: 'test',
    PASSWORD: 'test',
    DATABASE: 'test',
    URL: `${scheme}://test:test@${address}/test`,
  })
}

function mysql(flavour: 'mysql' | 'mariadb', admin: string): Omit<Image, 'name'> {
  return {
    port: 3306,
    command: readLines(`${flavour}.options`),
    environment: { MYSQL_RANDOM_ROOT_PASSWORD: 'yes', MYSQL_INITDB_SKIP_TZINFO: 'yes' },
    files: [{ source: join(SERVERS_DIRECTORY, 'users.sql'), target: '/docker-entrypoint-initdb.d/users.sql' }],
    probe: `${admin} ping --host=127.0.0.1`,
    settings: database('mysql'),
  }
}

const IMAGES: Readonly<Record<ServerName, () => Omit<Image, 'name'>>> = {
  postgres: () => ({
    port: 5432,
    command: ['postgres', ...readLines('postgres.options')],
    environment: {
      POSTGRES_USER: 'test',
      POSTGRES_PASSWORD: 'test',
      POSTGRES_DB: 'test',
      POSTGRES_INITDB_ARGS: '--encoding=UTF8 --locale=C.UTF-8 --no-sync',
    },
    probe: 'pg_isready --host=127.0.0.1',
    settings: database('postgresql'),
  }),
  mysql: () => mysql('mysql', 'mysqladmin'),
  mariadb: () => mysql('mariadb', 'mariadb-admin'),
  s3: () => ({
    port: 7070,
    command: ['--health', '/_health', '--keep-alive', '--quiet', 'posix', '/tmp/vgw'],
    environment: { ROOT_ACCESS_KEY: 'test', ROOT_SECRET_KEY: 'testtest' },
    probe: 'wget -q -O /dev/null http://127.0.0.1:7070/_health',
    settings: (address) => ({
      ENDPOINT: `http://${address}`,
      REGION: 'us-east-1',
      ACCESS_KEY: 'test',
      SECRET_KEY: 'testtest',
    }),
  }),
  opensearch: () => ({
    port: 9200,
    environment: {
      'cluster.name': 'test',
      'discovery.type': 'single-node',
      'cluster.routing.allocation.disk.threshold_enabled': 'false',
      DISABLE_SECURITY_PLUGIN: 'true',
      DISABLE_INSTALL_DEMO_CONFIG: 'true',
      OPENSEARCH_JAVA_OPTS: '-Xms512m -Xmx512m',
    },
    probe: "curl --fail --silent 'http://127.0.0.1:9200/_cluster/health?wait_for_status=yellow&timeout=3s'",
    settings: (address) => ({ ENDPOINT: `http://${address}` }),
  }),
}

/**
 * Looks up a server's container image. Image names are kept in `images.txt`, so that `scripts/setup/servers` can pull
 * the same images.
 */
export function findImage(server: ServerName): Image {
  const line = readLines('images.txt').find((entry) => entry.startsWith(`${server} `)) ?? ''
  return { name: line.slice(server.length + 1), ...IMAGES[server]() }
}
