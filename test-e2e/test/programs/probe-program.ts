// A stand-in for a node that reports the effects of injected faults. It is started with `server --config FILE`. On the
// client port, it answers HTTP requests with JSON, counts datagrams, and echoes them on request.
import { createSocket } from 'node:dgram'
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readFileSync, writeSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'

const properties = readFileSync(process.argv.at(-1) as string, 'utf8')
const [, host = '', port = ''] = /^listeners=PLAINTEXT:\/\/([\d.]+):(\d+)/m.exec(properties) ?? []
const [, data = ''] = /^log\.dirs=(.*)$/m.exec(properties) ?? []
mkdirSync(data, { recursive: true })

const received = new Map<string, number>()
let returned = (_ms: number): void => {}
const socket = createSocket('udp4')
socket.on('message', (message, sender) => {
  const text = message.toString()
  if (text.startsWith('return ')) return socket.send(text.slice('return '.length), sender.port, sender.address)
  if (text === 'count') received.set(sender.address, (received.get(sender.address) ?? 0) + 1)
  else returned(performance.now() - Number(text))
})
socket.bind(Number(port), host)

type Query = Readonly<Record<string, string>>

const answers: Readonly<Record<string, (query: Query) => unknown>> = {
  '/time': () => ({ now: Date.now(), date: new Date().getTime(), monotonic: performance.now() }),
  '/received': ({ from = '' }) => received.get(from) ?? 0,
  '/send': ({ to = '', count = '1' }) => {
    for (let at = 0; at < Number(count); at++) socket.send('count', Number(port), to)
  },
  '/round-trip': ({ to = '' }) =>
    new Promise((resolve) => {
      returned = resolve
      socket.send(`return ${performance.now()}`, Number(port), to)
    }),
  '/write': ({ name = '', sync }) => {
    const file = openSync(join(data, name), 'w')
    writeSync(file, name)
    if (sync === 'true') fsyncSync(file)
    closeSync(file)
  },
  '/read': ({ name = '' }) => (existsSync(join(data, name)) ? readFileSync(join(data, name), 'utf8') : null),
}

createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url ?? '', 'http://probe')
  void (async () => {
    const answer = await answers[pathname]?.(Object.fromEntries(searchParams))
    response.end(JSON.stringify(answer ?? null))
  })()
}).listen(Number(port), host)
process.once('disconnect', () => process.exit())
