// The usual hand-written outbox. It sends rows and then commits them as sent, so a crash in between doubles them.
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { Pool } from 'pg'

const { KAFKA_BROKERS = '', DATABASE_URL, PORT, HOST } = process.env
const pool = new Pool({ connectionString: DATABASE_URL })
const producer = createClient({ bootstrap: [KAFKA_BROKERS] }).producer()
await pool.query('CREATE TABLE IF NOT EXISTS outbox (id serial, value text UNIQUE, sent boolean DEFAULT false)')

createServer((request, response) => {
  void text(request)
    .then((value) => pool.query('INSERT INTO outbox (value) VALUES ($1) ON CONFLICT DO NOTHING', [value]))
    .then(() => response.end())
}).listen(Number(PORT), HOST)

const relay = await pool.connect()
for (;;) {
  await relay.query('BEGIN')
  const { rows } = await relay.query<{ value: string }>('UPDATE outbox SET sent = true WHERE NOT sent RETURNING value')
  await producer.sendAll(rows.map(({ value }) => ({ topic: 'deposits', value })))
  await relay.query('COMMIT')
  await sleep(100)
}
