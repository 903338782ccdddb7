// Traces the shop's services with the OpenTelemetry SDK, and prints the trace of one order from checkout to e-mail. On
// the way, the e-mail job becomes a dead letter and is redriven. Takes ten seconds.
import { writeFileSync } from 'node:fs'
import { program } from '../../harness/program.ts'
import { traceOrder } from './traced-shop.ts'
import { drawWaterfall, waterfall } from './waterfall.ts'

const USAGE = `npm run e2e -- shop-trace [--svg FILE] [--json]

--svg    Also draws the trace. The manual's picture is docs/images/trace.svg.
--json   Prints the spans as JSON.`

const { values, say } = program(USAGE, { svg: '', json: false })
const rows = waterfall(await traceOrder())
if (values.svg !== '') writeFileSync(values.svg, drawWaterfall(rows))
if (values.json) process.stdout.write(`${JSON.stringify(rows)}\n`)
else
  for (const { depth, name, startMs, durationMs, error } of rows) {
    const times = [startMs, durationMs].map((ms) => `${ms.toFixed(1)} ms`.padStart(12)).join('')
    say(`${('  '.repeat(depth) + name).padEnd(60)}${times}  ${error ?? ''}`)
  }
