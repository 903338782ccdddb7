// The Kubernetes cluster of the tests. docs/internals/development.md describes the variables.
import { execFile, type PromiseWithChild } from 'node:child_process'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

const ROOT = join(import.meta.dirname, '../../../..')
const LOCAL = join(ROOT, 'scripts/setup/local-kubernetes')
const { MILLRACE_KUBECONFIG = '', MILLRACE_KUBE_LOAD = 'true', XDG_CACHE_HOME } = process.env

export const HAS_KUBERNETES: boolean =
  MILLRACE_KUBECONFIG !== '' ||
  existsSync(join(XDG_CACHE_HOME || join(homedir(), '.cache'), 'millrace-tests/kubernetes/installed'))

export type Running = PromiseWithChild<{ stdout: string; stderr: string }>

export interface Kubernetes {
  /** Runs kubectl or Helm against the cluster. */
  run(...command: readonly string[]): Running
  /** Makes an image of the Docker engine available to pods. */
  load(image: string): Promise<unknown>
  stop(): Promise<unknown>
}

/** Runs a program in the root of the checkout. */
export function execute(program: string, ...args: readonly string[]): Running {
  return promisify(execFile)(program, args, { cwd: ROOT, maxBuffer: 1 << 26 })
}

/** Returns the cluster of `MILLRACE_KUBECONFIG`, or starts one with its state in `directory`. */
export async function openKubernetes(directory: string): Promise<Kubernetes> {
  if (MILLRACE_KUBECONFIG !== '')
    return {
      run: (...command) => execute('env', `KUBECONFIG=${MILLRACE_KUBECONFIG}`, ...command),
      load: (image) => execute('sh', '-c', `${MILLRACE_KUBE_LOAD} "$0"`, image),
      stop: () => Promise.resolve(),
    }
  // This shell ends the cluster when its input closes, which also happens if the tests are killed.
  const guard = execute('setsid', 'sh', '-c', 'cat; exec "$0" down "$1"', LOCAL, directory)
  await execute(LOCAL, 'up', directory)
  return {
    run: (...command) => execute(LOCAL, 'run', directory, ...command),
    load: (image) => execute(LOCAL, 'load', directory, image),
    stop() {
      guard.child.stdin?.end()
      return guard
    },
  }
}
