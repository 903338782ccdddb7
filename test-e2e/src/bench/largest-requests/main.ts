// Sends every API the largest requests that the protocol allows, and reports the effect on another client.
// Takes some minutes. Needs Linux.
import { APIS } from '@millrace/protocol'
import { program } from '../../harness/program.ts'
import { type Measurement, measureLargestRequests } from './measure.ts'

const USAGE = `npm run e2e -- largest-requests [--api Fetch,Metadata]
Starts a node with little memory on this machine. For each list in the requests of each API it prints the node's response to the longest list, how much
processor time that took, and the longest time that another client waited, which only tells something on a quiet machine.`

const { values } = program(USAGE, { api: null })

function print({ api, list, content, requestBytes, answer, cpuMs, waitedMs, residentBytes }: Measurement): void {
  const megabytes = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`
  const request = `${api} ${list}, ${content}, ${megabytes(requestBytes)}`
  process.stdout.write(
    `${request}: ${answer}; ${cpuMs} ms of processor time, another client waited ${Math.round(waitedMs)} ms, memory ${megabytes(residentBytes)}\n`,
  )
}

const apis = values.api?.split(',') ?? APIS.map(({ name }) => name)
const { measured, failures, peakBytes } = await measureLargestRequests(apis, print)
const slowest = measured.toSorted((a, b) => b.waitedMs - a.waitedMs).slice(0, 5)
process.stdout.write(`
${measured.length} requests; at most ${Math.round(peakBytes / 1_000_000)} MB of memory; what went wrong: ${failures.length === 0 ? 'nothing' : `\n${failures.join('\n')}`}
longest waits of another client: ${slowest.map(({ api, list, waitedMs }) => `${Math.round(waitedMs)} ms (${api} ${list})`).join(', ')}\n`)
process.exitCode = failures.length === 0 ? 0 : 1
