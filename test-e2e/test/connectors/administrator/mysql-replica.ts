import { startServer, type TestServer } from '@millrace/test-servers'
import { connect, queryOnce } from '../../../src/harness/databases/connection.ts'

const SYNTAX = {
  mysql: {
    start: (host: string, port: string) => `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${host}', SOURCE_PORT = ${port},
      SOURCE_USER = 'test', SOURCE_PASSWORD = 'test', SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1`,
    position: 'gtid_executed',
    wait: 'WAIT_FOR_EXECUTED_GTID_SET',
  },
  mariadb: {
    start: (host: string, port: string) => `CHANGE MASTER TO MASTER_HOST = '${host}', MASTER_PORT = ${port},
      MASTER_USER = 'test', MASTER_PASSWORD = 'test', MASTER_USE_GTID = slave_pos`,
    position: 'gtid_binlog_pos',
    wait: 'MASTER_GTID_WAIT',
  },
}

/** A replica that replicates only when it is asked to, so that a step cannot disturb it. */
export class MySqlReplica implements AsyncDisposable {
  readonly server: TestServer
  private readonly flavour: keyof typeof SYNTAX
  private readonly primary: TestServer

  private constructor(flavour: keyof typeof SYNTAX, primary: TestServer, server: TestServer) {
    this.flavour = flavour
    this.primary = primary
    this.server = server
  }

  static async start(flavour: keyof typeof SYNTAX, primary: TestServer): Promise<MySqlReplica> {
    return new MySqlReplica(flavour, primary, await startServer(flavour, ['--server-id=2', '--log-slave-updates']))
  }

  /** Applies all transactions that the primary has now. */
  async catchUp(): Promise<void> {
    const { flavour, primary, server } = this
    const { start, position, wait } = SYNTAX[flavour]
    const [now] = await queryOnce(await connect(flavour, primary), `SELECT @@GLOBAL.${position} AS gtids`)
    await using sql = await connect(flavour, server)
    await sql.query(`${start(primary.settings['HOST'] ?? '', primary.settings['PORT'] ?? '')}; START REPLICA`)
    const [waited] = await sql.query(`SELECT ${wait}('${String(now?.['gtids'])}', 120) AS result`)
    if (Number(waited?.['result']) !== 0) throw new Error(JSON.stringify(await sql.query('SHOW REPLICA STATUS')))
    await sql.query('STOP REPLICA')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.server[Symbol.asyncDispose]()
  }
}
