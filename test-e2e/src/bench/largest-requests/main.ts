// Sends every API the largest requests that the protocol allows, and reports the effect on another client.
// Takes some minutes. Needs Linux.
import { APIS } from '@millrace/protocol'
import { benchmark } from '../../harness/report/benchmark.ts'
import { type Measurement, measureLargestRequests } from './measure.ts'

const USAGE = `npm run bench -- largest-requests [--api Fetch,Metadata]
Starts a node with little memory on this machine. For each list in the requests of each API it prints the node's response to the longest list, how much
processor time that took, and the longest time that another client waited, which only tells something on a quiet machine.`

const options = benchmark(USAGE, { api: null })
const { values } = options

function print({ api, list, content, requestBytes, answer, cpuMs, waitedMs, residentBytes }: Measurement): void {
  const megabytes = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`
  const request = `${api} ${list}, ${content}, ${megabytes(requestBytes)}`
  options.say(
    `${request}: ${answer}; ${cpuMs} ms of processor time, another client waited ${Math.round(waitedMs)} ms, memory ${megabytes(residentBytes)}`,
  )
}

const apis = values.api?.split(',') ?? APIS.map(({ name }) => name)
const { measured, failures, peakBytes } = await measureLargestRequests(apis, print)
const add = options.details('largest-requests', 'Measure')
add('Longest wait of another client', 'Result', Math.max(...measured.map(({ waitedMs }) => waitedMs)), 'ms')
add('Peak memory', 'Result', peakBytes / 1e6, 'MB')
for (const failure of failures) options.say(failure)
await options.finish(failures.length === 0)
