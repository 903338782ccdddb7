import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { errorMessage, type Logger, type MemoryUsers } from '@millrace/base'
import { basicWorld } from '@millrace/runtime/basic-world'
import { type ChannelMessage, type ServiceLauncher, ServiceSupervisor } from '@millrace/server/services'
import { writeMessage } from './message-pipe.ts'

const MIB = 2 ** 20
const HEAP_MIB = { min: 96, max: 2048 }
/** Derives the RSS limit from the heap limit, leaving room for Node itself, buffers and uncollected garbage. */
const RSS = { perHeapByte: 1.25, extraMib: 96 }
/** The Node options that the service process inherits, because they affect the console's requests to Kafka Connect. */
const INHERITED_OPTION = /^--(?:use-(?:\w+-ca|env-proxy)|tls-m\w+-v[\d.]+|(?:enable|force)-fips|dns-result-order=.*)$/
const KEPT_OUTPUT_CHARACTERS = 8_000

/** The combined memory limit of a node and its service process, and the components that share this limit. */
export interface SharedMemory {
  readonly limitBytes: number | null
  readonly users: MemoryUsers
}

/** The options passed to the service process in the SERVICE_PROCESS_OPTIONS variable. */
export interface ServiceProcessOptions extends SharedMemory {
  readonly maxRssBytes: number
}

/**
 * Creates a supervisor that runs services in a child process. A worker thread would not protect the node: a large
 * allocation beyond the thread's heap limit aborts the whole process, and a thread's buffer memory cannot be limited.
 */
export function superviseServices(log: Logger, memory: SharedMemory): ServiceSupervisor {
  return new ServiceSupervisor({ ...basicWorld(), log }, launcher(memory))
}

function launcher(memory: SharedMemory): ServiceLauncher {
  const thirdMib = Math.floor((memory.limitBytes ?? Infinity) / 3 / MIB)
  const heapMib = Math.min(HEAP_MIB.max, Math.max(HEAP_MIB.min, thirdMib))
  return ({ message, exited }) => {
    const notStarted = (error: unknown): void => exited('crashed', `it could not be started: ${errorMessage(error)}`)
    let child: ChildProcess
    try {
      child = forkServices(memory, heapMib)
    } catch (error) {
      // `spawn` throws some errors, such as ENOMEM, and emits others. Report both kinds asynchronously.
      setImmediate(notStarted, error)
      return { send() {}, kill() {} }
    }
    let output = ''
    child.stderr?.on('data', (chunk: Buffer) => (output = (output + chunk.toString()).slice(-KEPT_OUTPUT_CHARACTERS)))
    child.on('message', (received) => message(received as ChannelMessage))
    child.on('error', notStarted)
    child.once('close', (code, signal) => {
      if (/out of memory/i.test(output))
        exited('out-of-memory', `it ran out of memory (its heap limit is ${heapMib} MiB)`)
      else exited('crashed', `it exited with ${signal ?? `code ${code}`}\n${output}`.trim())
    })
    // Ignore write errors, because the child's exit is reported separately.
    const input = child.stdin?.on('error', () => {})
    return {
      send: (sent) => void (input?.writable === true && writeMessage(input, sent)),
      kill: () => void (child.pid !== undefined && child.kill('SIGKILL')),
    }
  }
}

function forkServices(memory: SharedMemory, heapMib: number): ChildProcess {
  const main = fileURLToPath(new URL('../main.js', import.meta.url))
  const options: ServiceProcessOptions = { ...memory, maxRssBytes: (heapMib * RSS.perHeapByte + RSS.extraMib) * MIB }
  return fork(main, ['--service-process'], {
    execArgv: [
      ...process.execArgv.filter((option) => INHERITED_OPTION.test(option)),
      `--max-old-space-size=${heapMib}`,
    ],
    env: { ...process.env, UV_THREADPOOL_SIZE: '4', SERVICE_PROCESS_OPTIONS: JSON.stringify(options) },
    serialization: 'advanced',
    stdio: ['pipe', 'ignore', 'pipe', 'ipc'],
  })
}
