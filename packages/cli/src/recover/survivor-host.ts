// Stops a survivor that runs in a container, and runs `millrace cluster recover` on its volume.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { MillraceError } from '@millrace/base'
import { UsageError } from '../failure.ts'

/** The container of a node. */
export interface SurvivorHost {
  stop(): Promise<void>
  /** Runs the command with the node's settings and these flags, and returns its output. */
  run(flags: readonly string[]): Promise<string>
  /** Starts the node again if it was running. After a recovery, it starts all nodes. */
  release(isRecovered: boolean): Promise<void>
}

interface Service {
  readonly command?: readonly string[] | null
}

interface StatefulSet {
  readonly spec: {
    readonly replicas: number
    readonly template: { readonly spec: { readonly containers: readonly { readonly args?: readonly string[] }[] } }
  }
}

/** The image's default command. */
const SERVER = ['server', '--config', '/etc/millrace/server.properties']
/** A command that ignores the node's arguments, and waits until the pod is deleted. */
const IDLE = ['sh', '-c', 'trap exit TERM; sleep infinity & wait']
const POD_TIMEOUT = '--timeout=10m'

/** The service `nID` of a Compose project. */
export async function composeHost(files: readonly string[], nodeId: number): Promise<SurvivorHost> {
  const compose = (...args: readonly string[]): Promise<string> =>
    output('docker', ['compose', ...files.flatMap((file) => ['-f', file]), ...args])
  const name = `n${nodeId}`
  const { services } = JSON.parse(await compose('config', '--format', 'json')) as { services: Record<string, Service> }
  if (services[name] === undefined)
    throw new UsageError(
      `${files.join(', ')} has no service ${name}.`,
      'Give the ID of the surviving node with --node.',
    )
  const command = recoverCommand(services[name].command ?? SERVER)
  const wasRunning = (await compose('ps', '--quiet', name)).trim() !== ''
  return {
    stop: async () => void (await compose('stop', name)),
    run: (flags) => compose('run', '--rm', '--no-deps', '--no-TTY', name, ...command, ...flags),
    async release(isRecovered) {
      if (isRecovered) await compose('up', '--detach', '--no-build')
      else if (wasRunning) await compose('start', name)
    },
  }
}

/**
 * A pod of the Helm chart. Stopping replaces it with one that has the same volume and settings, but runs no node. The
 * other pods keep running, so the recovery sees whether they still have data.
 */
export async function podHost(name: string, nodeId: number, namespace?: string): Promise<SurvivorHost> {
  const kubectl = (...args: readonly string[]): Promise<string> =>
    output('kubectl', [...(namespace === undefined ? [] : [`--namespace=${namespace}`]), ...args])
  const [set, pod] = [`statefulset/${name}`, `pod/${name}-${nodeId - 1}`]
  const { spec } = JSON.parse(await kubectl('get', set, '--output=json')) as StatefulSet
  if (nodeId < 1 || nodeId > spec.replicas)
    throw new UsageError(`${name} has no node ${nodeId}.`, `Node 1 is the pod ${name}-0.`)
  const command = recoverCommand(spec.template.spec.containers[0]?.args ?? [])
  const setPods = (type: string, program: readonly string[]): Promise<string> => {
    const changes = [
      { op: 'replace', path: '/spec/updateStrategy', value: { type } },
      { op: 'replace', path: '/spec/template/spec/containers/0/command', value: program },
    ]
    return kubectl('patch', set, '--type=json', `--patch=${JSON.stringify(changes)}`)
  }
  return {
    async stop() {
      await setPods('OnDelete', IDLE)
      await kubectl('delete', pod, '--ignore-not-found')
      await kubectl('wait', pod, '--for=create', POD_TIMEOUT)
      await setPods('OnDelete', ['millrace'])
      await kubectl('wait', pod, '--for=jsonpath={.status.phase}=Running', POD_TIMEOUT)
    },
    run: (flags) => kubectl('exec', pod, '--container=millrace', '--', 'millrace', ...command, ...flags),
    async release() {
      await setPods('RollingUpdate', ['millrace'])
      await kubectl('delete', pod, '--ignore-not-found')
    },
  }
}

/** Turns the arguments of `millrace server` into those of the recovery. */
function recoverCommand([first, ...args]: readonly string[]): readonly string[] {
  const isSetting = (at: number): boolean => ['--config', '-c', '--override'].includes(args[at] ?? '')
  if (first !== 'server' || args.includes('--nodes'))
    throw new UsageError(
      'The container does not run a single node with "millrace server".',
      'Stop it, and run "millrace cluster recover --config FILE" on its volume.',
    )
  const isKept = (arg: string, at: number): boolean =>
    isSetting(at) || isSetting(at - 1) || /^--(config|override)=/.test(arg)
  return ['cluster', 'recover', ...args.filter(isKept)]
}

/** Runs a program, and returns its standard output. Its messages and progress go to standard error. */
async function output(program: string, args: readonly string[]): Promise<string> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const [printed, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]).catch((cause: Error) => {
    throw new MillraceError('IO_FAILED', `Cannot run ${program}: ${cause.message}`, { cause, fix: 'Install it.' })
  })
  if (code === 0) return printed
  throw new MillraceError('REQUEST_REFUSED', `"${program} ${args.join(' ')}" failed. ${printed}`.trim(), {
    fix: 'Resolve the problem above, and run the command again.',
  })
}
