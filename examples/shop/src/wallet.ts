// Wallet: accepts deposits over HTTP, publishes each one to the topic `deposits`, and adds it to a balance once.
import { createServer } from 'node:http'
import { json as readJson } from 'node:stream/consumers'
import { createClient, json } from '@millrace/client'
import { Pool } from 'pg'

interface Deposit {
  /** The caller chooses the ID, so that it can repeat a request safely. */
  readonly id: string
  readonly account: string
  readonly cents: number
}

const { KAFKA_BROKERS = '127.0.0.1:9092', DATABASE_URL, PORT = '8080' } = process.env
// The timeout releases the locks of an instance that hangs.
const pool = new Pool({ connectionString: DATABASE_URL, idle_in_transaction_session_timeout: 5_000 })
// Without these listeners, a broken connection would end the process.
pool
  .on('error', () => undefined)
  .on('connect', (connection) => connection.on('error', (error) => process.emitWarning(error)))
const client = createClient({ bootstrap: KAFKA_BROKERS.split(',') })
const outbox = client.outbox({ name: 'wallet-outbox', database: pool, value: json<Deposit>() })
const consumer = client.consumer({ group: 'wallet', topics: ['deposits'], value: json<Deposit>() })

await pool.query(`${outbox.schema};
  CREATE TABLE IF NOT EXISTS deposits (id text PRIMARY KEY, account text NOT NULL, cents integer NOT NULL);
  CREATE TABLE IF NOT EXISTS applied (id text PRIMARY KEY);
  CREATE TABLE IF NOT EXISTS balances (account text PRIMARY KEY, cents bigint NOT NULL)`)

/** Stores a deposit and its record in one transaction. */
async function accept({ id, account, cents }: Deposit): Promise<void> {
  const connection = await pool.connect()
  try {
    await connection.query('BEGIN')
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

/** Stores the ID and changes the balance atomically, so that a redelivered record changes nothing. */
async function apply({ id, account, cents }: Deposit): Promise<void> {
  await pool.query(
    `WITH fresh AS (INSERT INTO applied VALUES ($1) ON CONFLICT DO NOTHING RETURNING id)
     INSERT INTO balances SELECT $2, $3 FROM fresh
     ON CONFLICT (account) DO UPDATE SET cents = balances.cents + excluded.cents`,
    [id, account, cents],
  )
}

const server = createServer((request, response) => {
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
await Promise.all([outbox.run(), consumer.run({ retry: { attempts: Infinity } }, ({ value }) => value && apply(value))])
await pool.end()
