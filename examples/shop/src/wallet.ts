// Wallet: accepts deposits over HTTP, publishes each one to the topic `deposits`, and adds it to a balance once.
import { createServer } from 'node:http'
import { json as readJson } from 'node:stream/consumers'
import { type ConsumedRecord, connectionOptions, createClient, DependencyError, json } from '@millrace/client'
import { Pool } from 'pg'

interface Deposit {
  /** The caller chooses the ID, so that it can repeat a request safely. */
  readonly id: string
  readonly account: string
  readonly cents: number
}

const { KAFKA_BROKERS = '127.0.0.1:9092', DATABASE_URL, PORT = '8080' } = process.env
// The timeouts discard the connections to a server that has vanished in a failover.
const pool = new Pool({ connectionString: DATABASE_URL, connectionTimeoutMillis: 10_000, query_timeout: 10_000 })
// Without these listeners, a broken connection would end the process.
pool
  .on('error', () => undefined)
  .on('connect', (connection) => connection.on('error', (error) => process.emitWarning(error)))
// On a secured cluster, the argument is a properties file with the addresses and the login.
const file = process.argv[2]
const client = createClient(file ? await connectionOptions(file) : { bootstrap: KAFKA_BROKERS.split(',') })
const outbox = client.outbox({ name: 'wallet-outbox', database: pool, value: json<Deposit>() })
/** The position of each partition, as this instance last saw it in the database. */
const positions = new Map<number, number>()
const onRebalance = (): void => positions.clear()
const consumer = client.consumer({ group: 'wallet', topics: ['deposits'], value: json<Deposit>(), onRebalance })

await pool.query(`${outbox.schema};
  CREATE TABLE IF NOT EXISTS deposits (
    id text PRIMARY KEY, account text NOT NULL CHECK (length(account) <= 100), cents integer NOT NULL);
  CREATE TABLE IF NOT EXISTS positions (partition integer PRIMARY KEY, next bigint NOT NULL);
  CREATE TABLE IF NOT EXISTS applied (id text PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS balances (account text PRIMARY KEY, cents bigint NOT NULL)`)

/** Stores a deposit and its record in one transaction. */
async function accept({ id, account, cents }: Deposit): Promise<void> {
  const connection = await pool.connect()
  try {
    // The timeout releases the locks of an instance that hangs.
    await connection.query("BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5s'")
    const insert = 'INSERT INTO deposits VALUES ($1, $2, $3) ON CONFLICT DO NOTHING'
    const { rowCount } = await connection.query(insert, [id, account, cents])
    if (rowCount === 1) await outbox.add(connection, { topic: 'deposits', key: account, value: { id, account, cents } })
    await connection.query('COMMIT')
    connection.release()
  } catch (error) {
    // Closing the connection rolls the transaction back.
    connection.release(true)
    throw error
  }
}

/** Stores the position, the ID and the balance atomically, so that a redelivered record is not added again. */
async function apply({ partition, offset, value }: ConsumedRecord<unknown, Deposit>): Promise<void> {
  if (value === null) return
  const { rowCount } = await pool.query(
    `WITH moved AS (UPDATE positions SET next = $3 WHERE partition = $1 AND next >= $2 RETURNING next),
       fresh AS (INSERT INTO applied SELECT $4 FROM moved ON CONFLICT DO NOTHING RETURNING id),
       added AS (INSERT INTO balances SELECT $5, $6 FROM fresh
         ON CONFLICT (account) DO UPDATE SET cents = balances.cents + excluded.cents)
     TABLE moved`,
    [partition, positions.get(partition) ?? offset, offset + 1, value.id, value.account, value.cents],
  )
  if (rowCount === 1) positions.set(partition, offset + 1)
  else await rewind(partition, offset)
}

/** Goes back to the database's position, which is behind the consumer's after a restore or a failover. */
async function rewind(partition: number, current: number): Promise<void> {
  await pool.query('INSERT INTO positions VALUES ($1, 0) ON CONFLICT DO NOTHING', [partition])
  const { rows } = await pool.query<{ next: string }>('SELECT next FROM positions WHERE partition = $1', [partition])
  const offset = Math.min(current, Number(rows[0]?.next ?? 0))
  positions.set(partition, await consumer.seek({ topic: 'deposits', partition }, { offset }))
}

/** SQLSTATE classes 22 and 23 blame the record. After any other error, the consumer waits and stays live. */
function rethrowWithScope(cause: Error & { readonly code?: string }): never {
  throw /^2[23]/.test(cause.code ?? '') ? cause : new DependencyError(`database: ${cause.message}`, { cause })
}

const server = createServer((request, response) => {
  // A client that reuses its connection would keep a closing server open.
  if (!server.listening) response.setHeader('connection', 'close')
  const probe = request.url?.slice(1)
  if (probe === 'live' || probe === 'ready') {
    const problem = [consumer.health(), outbox.health()].find((health) => !health[probe])
    response.writeHead(problem ? 503 : 200).end(problem?.reason)
  } else if (request.method === 'POST' && request.url === '/deposits')
    readJson(request)
      .then((body) => accept(body as Deposit))
      .then(() => response.writeHead(204).end())
      .catch((error: Error) => response.writeHead(500).end(error.message))
  else response.writeHead(404).end()
}).listen(Number(PORT), process.env['HOST'])

// The requests finish first, then the consumer and the relay, and the pool closes last.
process.once('SIGTERM', () => server.close(() => void client.close()))
const consuming = consumer.run({ retry: { attempts: Infinity } }, (record) => apply(record).catch(rethrowWithScope))
await Promise.all([outbox.run(), consuming])
await pool.end()
