import { randomUUID } from 'node:crypto'
import type { Kubernetes, Running } from './cluster.ts'

const WAIT = '--timeout=10m'

/** The Kubernetes cluster of the tests has one machine. */
const SHARED_MACHINE = '--set-json=affinity.podAntiAffinity={}'

const asFlags = (values: readonly string[]): string[] => values.map((value) => `--set=${value}`)

/** The Helm release `millrace` in a namespace of its own, with a pod `client` that runs the CLI. */
export class HelmRelease {
  readonly namespace = `millrace-test-${randomUUID().slice(0, 8)}`
  readonly #cluster: Kubernetes
  #connection = [
    `--bootstrap=${this.hosts(3)
      .map((host) => `${host}:9092`)
      .join()}`,
  ]

  constructor(cluster: Kubernetes) {
    this.#cluster = cluster
  }

  async open(image: string): Promise<void> {
    await this.kubectl('create', 'namespace', this.namespace)
    await this.kubectl('wait', '--for=create', 'serviceaccount/default', WAIT)
    const overrides = JSON.stringify({ spec: { terminationGracePeriodSeconds: 0 } })
    await this.kubectl(
      'run',
      'client',
      `--image=${image}`,
      `--overrides=${overrides}`,
      '--command',
      '--',
      'sleep',
      '1d',
    )
    await this.kubectl('wait', '--for=condition=Ready', 'pod/client', WAIT)
    await this.kubectl('label', 'namespace', this.namespace, 'pod-security.kubernetes.io/enforce=restricted')
  }

  async close(): Promise<void> {
    await this.helm('uninstall', '--ignore-not-found')
    await this.kubectl('delete', 'namespace', this.namespace, '--wait=false')
  }

  hosts(count: number): string[] {
    return Array.from({ length: count }, (_, at) => `millrace-${at}.millrace-nodes.${this.namespace}.svc.cluster.local`)
  }

  async kubectl(...args: readonly string[]): Promise<string> {
    return (await this.#run('kubectl', args)).stdout.trim()
  }

  async helm(command: string, ...args: readonly string[]): Promise<string> {
    process.stdout.write(`${new Date().toISOString()} helm ${command} ${args.join(' ')}\n`)
    return (await this.#run('helm', [command, 'millrace', WAIT, ...args])).stdout
  }

  async install(chart: string, values: readonly string[]): Promise<void> {
    await this.helm('install', chart, SHARED_MACHINE, ...asFlags(values))
    await this.settle()
  }

  /** Upgrades to the chart of this checkout, waits for the pods, and returns Helm's output. */
  async upgrade(...values: readonly string[]): Promise<string> {
    const output = await this.helm('upgrade', 'deploy/helm', '--reuse-values', ...asFlags(values))
    await this.settle()
    return output
  }

  async settle(): Promise<void> {
    await this.kubectl('rollout', 'status', 'statefulset/millrace', WAIT)
    await this.kubectl('wait', '--for=condition=Ready', 'pod', '--selector=app.kubernetes.io/name=millrace', WAIT)
  }

  /** The UIDs of the nodes' pods. */
  async pods(): Promise<string[]> {
    const output = '--output=jsonpath={.items[*].metadata.uid}'
    return (await this.kubectl('get', 'pods', '--selector=app.kubernetes.io/name=millrace', output)).split(' ')
  }

  async putSecret(name: string, stringData: Readonly<Record<string, string>>): Promise<void> {
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData }
    await withInput(this.#run('kubectl', ['apply', '--filename=-']), JSON.stringify(secret))
  }

  /** Gives a client's properties file to the CLI, and stores it in the Secret `admin`. */
  async logIn(properties: string): Promise<void> {
    await this.putSecret('admin', { 'admin.properties': properties })
    await withInput(this.#inClient('tee', '/tmp/admin.properties'), properties)
    this.#connection = [...this.#connection, '--command-config=/tmp/admin.properties']
  }

  /** Starts a command of the CLI, and leaves its input open. */
  start(...args: readonly string[]): Running {
    return this.#inClient('millrace', ...args, ...this.#connection)
  }

  async millrace(command: string, input = ''): Promise<string> {
    return (await withInput(this.start(...command.split(' ')), input)).stdout.trim()
  }

  /** Returns the pods, the warnings and the last lines of each log, to explain a failure. */
  async describe(): Promise<string> {
    const commands = [
      'get pods --output=wide',
      'events --types=Warning',
      'logs --selector=app.kubernetes.io/instance=millrace --all-containers --prefix --ignore-errors --tail=15',
    ]
    return (await Promise.all(commands.map((command) => this.kubectl(...command.split(' ')).catch(String)))).join('\n')
  }

  #inClient(...command: readonly string[]): Running {
    return this.#run('kubectl', ['exec', '--stdin', 'client', '--', ...command])
  }

  #run(program: string, args: readonly string[]): Running {
    const running = this.#cluster.run(program, `--namespace=${this.namespace}`, ...args)
    // If the program exits before it has read its input, its exit code tells why.
    running.child.stdin?.on('error', () => {})
    return running
  }
}

function withInput(running: Running, input: string): Running {
  running.child.stdin?.end(input)
  return running
}
