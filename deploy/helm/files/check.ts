// The checks of the hooks. Each returns the problems that it has found.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CONFIG_FILE, podFiles, podIdentity, type Sources } from './pod-files.ts'
import { acceptsPeer, type PodState, podState } from './probes.ts'
import { type Change, refusals } from './refusals.ts'
import { type Files, ordinals, podHost, print, type Release, type Shape } from './release.ts'

const HTTP_PORT = 8080
const PEER_PORT = 9093
/** With several processes in a pod, the nth also has an HTTP endpoint at `HTTP_PORT` plus n times this number. */
const PORT_STRIDE = 100
const COMMAND_TIMEOUT_MS = 120_000

/** Checks an upgrade or a rollback before any pod stops. */
export async function checkChange(sources: Sources, kind: Change['kind'], from: Shape | null): Promise<string[]> {
  // Argo CD also runs this hook before the first installation.
  if (from === null) return []
  const { release: to } = sources
  const pods = await askPods({ ...to, domain: from.domain ?? to.domain }, from.nodes)
  for (const { message } of pods) print(message)
  // If no pod runs, none has to be ready, but the volumes still have replicas and votes.
  const running = pods.every(({ state }) => state === 'absent') ? [] : pods
  const hasMoreProcesses = await runsMoreProcesses(to, running)
  const problems = refusals({ kind, from, to, pods: running, hasMoreProcesses })
  if (problems.length > 0) return [...problems]
  const files = ordinals(to.nodes).map((ordinal) => podFiles(sources, ordinal))
  const problem = settingsProblem(to, files) ?? (to.nodes === 1 ? null : await trustProblem(to, files, running))
  return problem === null ? [] : [problem]
}

/** Checks that each pod is ready and, unless credentials are missing, that it serves a client. */
export async function checkRelease(release: Release, { hasLogin }: { hasLogin: boolean }): Promise<string[]> {
  const canConnect = hasLogin || release.security === 'none'
  if (!canConnect) print('Only readiness is checked. To test a client too, set apply.secret.')
  return (await askPods(release, release.nodes)).flatMap(({ state, message }, at) => {
    if (state !== 'ready') return message
    print(message)
    return canConnect ? (millraceError('health', '--bootstrap', `${podHost(release, at)}:9092`) ?? []) : []
  })
}

function askPods(release: Release, count: number, port = HTTP_PORT): Promise<PodState[]> {
  return Promise.all(ordinals(count).map((at) => podState(`${podHost(release, at)}:${port}`)))
}

async function runsMoreProcesses(to: Release, pods: readonly PodState[]): Promise<boolean> {
  if (to.processes === 'auto' || pods.some(({ needed }) => needed !== undefined)) return false
  const surplus = await askPods(to, pods.length, HTTP_PORT + PORT_STRIDE * (to.processes + 1))
  return surplus.some(({ isSecured }) => isSecured !== undefined)
}

/** Lets the new image validate the settings. */
function settingsProblem({ name, overrides, security }: Release, pods: readonly Files[]): string | null {
  const directory = mkdtempSync(join(tmpdir(), 'check-'))
  const path = join(directory, CONFIG_FILE)
  try {
    // The user's settings are the same for all pods, unless each has a file of its own.
    for (const [at, files] of (security === 'properties' ? pods : pods.slice(0, 1)).entries()) {
      writeFileSync(path, files.get(CONFIG_FILE) ?? '')
      const error = millraceError('config', 'explain', '--config', path, ...overrides.map((one) => `--override=${one}`))
      if (error !== null) return `${name}-${at} would not start with these settings:\n${error}`
    }
    return null
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** A pod whose certificate the others reject never becomes ready, so the rolling update would hang. */
async function trustProblem(to: Release, pods: readonly Files[], running: readonly PodState[]): Promise<string | null> {
  // The first pod is the last one that a rolling update replaces, so it has the oldest settings.
  const witness = running.findIndex(({ isSecured }) => isSecured)
  if (witness < 0) return null
  const address = { host: podHost(to, witness), port: PEER_PORT }
  for (const [at, files] of pods.entries()) {
    const identity = podIdentity(files)
    const isAccepted = identity === null ? null : await acceptsPeer(address, identity)
    if (isAccepted === false)
      return `${to.name}-${witness} rejects the certificate of ${to.name}-${at}. ${trustAdvice(to)}`
    if (isAccepted === true) continue
    print(`The certificates were not checked, which needs unencrypted PEM keys and access to port ${PEER_PORT}.`)
    break
  }
  return null
}

function trustAdvice({ security, namespace, name }: Release): string {
  if (security === 'certificates') return 'Issue it from a CA that the running pods trust, with the subject of theirs.'
  return `It must come from a CA that the running pods trust. If it does, let them read the new peer.principals with "kubectl --namespace ${namespace} rollout restart statefulset/${name}", and repeat this command afterwards.`
}

/** Runs a command of the image. Returns its error message, or null if it succeeds. */
function millraceError(...args: readonly string[]): string | null {
  const { status, stderr, error } = spawnSync('millrace', args, { encoding: 'utf8', timeout: COMMAND_TIMEOUT_MS })
  return status === 0 ? null : (error?.message ?? stderr.trim())
}
