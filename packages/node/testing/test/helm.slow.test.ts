// Renders the chart in deploy/ and runs what its pods would run. Skipped if Helm is not installed.
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type NodeConfig, readNodeConfig } from '@millrace/server'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { createTestCluster } from '../src/index.ts'

const CHART = fileURLToPath(new URL('../../../../deploy/helm', import.meta.url))
const CLI = fileURLToPath(new URL('../../../cli/src/main.js', import.meta.url))

interface Container {
  readonly command: readonly string[]
  readonly args: readonly string[]
}

interface Manifest {
  readonly kind: string
  readonly metadata: { readonly name: string }
  readonly data: Readonly<Record<string, string>>
  readonly spec: {
    readonly replicas: number
    readonly template: { readonly spec: { readonly containers: readonly [Container] } }
  }
}

const helm = (command: string, values: readonly string[]): ReturnType<typeof spawnSync> =>
  spawnSync('helm', [...command.split(' '), CHART, ...values.flatMap((value) => ['--set', value])], {
    encoding: 'utf8',
  })

function render(...values: string[]): Manifest[] {
  const { status, stdout, stderr } = helm('template millrace', values)
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return parseAllDocuments(String(stdout)).map((document) => document.toJS() as Manifest)
}

const find = (manifests: readonly Manifest[], kind: string): Manifest =>
  manifests.find((each) => each.kind === kind) as Manifest

describe.skipIf(spawnSync('helm', ['version']).error !== undefined)('the Helm chart', () => {
  let directory: string

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-helm-'))
    // A stub `millrace` for the pod's shell to run. It prints its arguments.
    writeFileSync(join(directory, 'millrace'), '#!/bin/sh\nprintf "%s\\n" "$@"\n')
    chmodSync(join(directory, 'millrace'), 0o755)
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  /** The arguments of `millrace` in pod `index`. */
  function argumentsOf(manifests: readonly Manifest[], index: number): string[] {
    const [{ command, args }] = find(manifests, 'StatefulSet').spec.template.spec.containers
    const env = { PATH: `${directory}:${process.env['PATH']}`, HOSTNAME: `millrace-${index}`, DOMAIN: 'nodes' }
    const [shell = '', ...options] = command
    return execFileSync(shell, [...options, ...args], { env, encoding: 'utf8' })
      .trimEnd()
      .split('\n')
  }

  it("passes Helm's own checks", () => {
    expect(helm('lint --strict', [])).toMatchObject({ status: 0 })
  })

  it.each([1, 3, 5])('gives each of %i nodes settings that it accepts, and a vote', (nodes) => {
    const manifests = render(`nodes=${nodes}`, 'settings.log\\.retention\\.bytes=100000000000')
    expect(find(manifests, 'StatefulSet').spec.replicas).toBe(nodes)
    const text = find(manifests, 'ConfigMap').data['server.properties'] as string
    expect(text).toContain('log.retention.bytes=100000000000\n')
    for (let index = 0; index < nodes; index++) {
      const overrides = argumentsOf(manifests, index).filter((_, at, all) => all[at - 1] === '--override')
      const { config, problems, withoutEffect } = readNodeConfig([text, ...overrides].join('\n'), 'localhost')
      expect({ problems, withoutEffect }).toEqual({ problems: [], withoutEffect: [] })
      expect(config?.nodeId).toBe(index + 1)
      expect(config?.voters.map(({ id }) => id)).toEqual(Array.from({ length: nodes }, (_, at) => at + 1))
    }
  })

  it('gives the pods a bucket and its credentials', () => {
    const url = 's3://events/prod?region=eu-west-1&forcePathStyle=true'
    const manifests = render(
      `settings.remote\\.log\\.storage\\.url=${url}`,
      'environmentSecret=s3',
      'serviceAccountName=role',
    )
    expect(find(manifests, 'ConfigMap').data['server.properties']).toContain(`remote.log.storage.url=${url}\n`)
    expect(find(manifests, 'StatefulSet').spec.template.spec).toMatchObject({
      serviceAccountName: 'role',
      containers: [{ envFrom: [{ secretRef: { name: 's3' } }] }],
    })
  })

  it('adds a schema registry to the nodes and their service on request', () => {
    const manifests = render('schemaRegistryPort=8081')
    expect(argumentsOf(manifests, 0)).toContain('schema.registry.listener=:8081')
    const text = JSON.stringify(manifests.filter(({ kind }) => kind === 'Service'))
    expect(text).toContain('{"name":"schemas","port":8081,"targetPort":"schemas"}')
    expect(JSON.stringify(render())).not.toContain('schemas')
  })

  it('gives nodes a console, and a service that sends each browser to one of them', () => {
    const manifests = render()
    expect(argumentsOf(manifests, 0)).toContain('console.listener=:8090')
    const service = manifests.find(({ metadata }) => metadata.name === 'millrace-console')
    expect(service).toMatchObject({
      spec: { sessionAffinity: 'ClientIP', ports: [{ port: 8090, targetPort: 'console' }] },
    })
    expect(JSON.stringify(render('consolePort=0'))).not.toContain('console')
  })

  it('passes settings whole to secured nodes, and the number of processes', () => {
    const manifests = render('security.secret=s', 'processes=auto', "settings.broker\\.rack=it's a rack")
    expect(argumentsOf(manifests, 2).join(' ')).toBe(
      "server --config /etc/millrace/node-3.properties --override broker.rack=it's a rack --override num.partitions=3 --override console.listener=:8090 --nodes auto",
    )
  })

  describe('before an upgrade', () => {
    /** Runs the pre-upgrade Job's command against these HTTP endpoints, with all DNS lookups failing. */
    function check(endpoints: readonly string[]): Promise<{ readonly passed: boolean; readonly output: string }> {
      const [{ command }] = find(render(), 'Job').spec.template.spec.containers
      const resolver = join(directory, 'resolver.cjs')
      writeFileSync(
        resolver,
        "require('dns').lookup = (_, __, done) => done(Object.assign(Error(), { code: 'ENOTFOUND' }))",
      )
      return new Promise((resolve) => {
        execFile(process.execPath, ['--require', resolver, ...command.slice(1), ...endpoints], (error, output) =>
          resolve({ passed: error === null, output }),
        )
      })
    }

    it('runs a Job that asks each pod, and that no Service selects', () => {
      const args = [0, 1, 2].map((at) => `millrace-${at}.millrace-nodes.default.svc.cluster.local:8080`)
      const metadata = { labels: { 'app.kubernetes.io/name': 'millrace-check' } }
      expect(find(render(), 'Job')).toMatchObject({
        metadata: { annotations: { 'helm.sh/hook': 'pre-upgrade' } },
        spec: { template: { metadata, spec: { securityContext: { runAsNonRoot: true }, containers: [{ args }] } } },
      })
      for (const value of ['nodes=1', 'skipUpgradeCheck=true']) expect(find(render(value), 'Job')).toBeUndefined()
    })

    it.each([false, true])('refuses while a pod is down (secured: %s)', async (secured) => {
      await using cluster = await createTestCluster({ nodes: 3, http: true, secured })
      const pods = cluster.http.map((url) => new URL(url).host)
      await expect.poll(() => check(pods)).toMatchObject({ passed: true })
      expect(await check(['pending:8080', ...pods.slice(1)])).toMatchObject({ passed: false })
      await cluster.stop(1)
      expect(await check(pods)).toEqual({
        passed: false,
        output: expect.stringContaining(`${pods[0]} does not respond`),
      })
      // The other pods are ready, but report that the cluster needs them.
      await expect
        .poll(() => check(pods.slice(1)))
        .toEqual({ passed: false, output: expect.stringContaining('cannot lose another voter') })
    })

    it('refuses while a pod is not ready, and says why', async () => {
      const body = JSON.stringify({ ready: false, reasons: [{ message: 'The disk is full.' }] })
      await using pod = createServer((_, response) => void response.writeHead(503).end(body)).listen(0, '127.0.0.1')
      await once(pod, 'listening')
      const result = await check([`127.0.0.1:${(pod.address() as AddressInfo).port}`])
      expect(result).toEqual({ passed: false, output: expect.stringContaining('is not ready: The disk is full.') })
    })

    it('lets a first installation pass', async () => {
      expect(await check(['a:8080', 'b:8080', 'c:8080'])).toMatchObject({ passed: true })
    })
  })

  describe('for clients outside the Kubernetes cluster', () => {
    const NODE_PORTS = ['external.type=NodePort', 'external.hosts={k8s.example,k8s.example,10.0.0.7}']
    const BALANCERS = ['external.type=LoadBalancer', 'external.hosts={a.example,b.example,c.example}']
    const OPEN = 'external.allowPlaintext=true'

    const serviceOf = (manifests: readonly Manifest[], index: number): Manifest | undefined =>
      manifests.find(({ metadata }) => metadata.name === `millrace-${index}-external`)

    /** Returns the node configuration of pod `index`, given the text of its properties file. */
    function nodeOf(manifests: readonly Manifest[], index: number, text: string): NodeConfig {
      const overrides = argumentsOf(manifests, index).filter((_, at, all) => all[at - 1] === '--override')
      const { config, problems, withoutEffect } = readNodeConfig([text, ...overrides].join('\n'), 'localhost')
      expect({ problems, withoutEffect }).toEqual({ problems: [], withoutEffect: [] })
      return config as NodeConfig
    }

    it('routes a node port to each process, which advertises it', () => {
      const manifests = render(...NODE_PORTS, OPEN, 'processes=2')
      const text = find(manifests, 'ConfigMap').data['server.properties'] as string
      for (const [index, host] of ['k8s.example', 'k8s.example', '10.0.0.7'].entries()) {
        const port = 30_094 + index
        expect(nodeOf(manifests, index, text).listeners).toMatchObject([
          { advertised: { host: `millrace-${index}.nodes`, port: 9092 } },
          { bind: { port: 9094 }, advertised: { host, port } },
        ])
        expect(serviceOf(manifests, index)?.spec).toMatchObject({
          type: 'NodePort',
          publishNotReadyAddresses: true,
          selector: { 'statefulset.kubernetes.io/pod-name': `millrace-${index}` },
          ports: [
            { nodePort: port, targetPort: 9094 },
            { nodePort: port + 100, targetPort: 9194 },
          ],
        })
      }
      expect(JSON.stringify(render())).not.toMatch(/external/i)
    })

    it('gives each secured pod a load balancer, whose name is in its certificate', () => {
      const hosts = [0, 1, 2].map((index) => `millrace-${index}.nodes`).join()
      const secure = join(directory, 'secure')
      const external = ['--external', 'a.example,b.example,c.example']
      execFileSync(process.execPath, [CLI, 'security', 'init', secure, '--hosts', hosts, ...external])
      const options = ['external.annotations.dns=to {host}', 'external.sourceRanges={10.0.0.0/8}']
      const manifests = render(...BALANCERS, 'security.secret=s', ...options)
      const node = nodeOf(manifests, 1, readFileSync(join(secure, 'node-2.properties'), 'utf8'))
      expect(node.listeners).toMatchObject([
        { securityProtocol: 'SASL_SSL', advertised: { host: 'millrace-1.nodes', port: 9092 } },
        { securityProtocol: 'SASL_SSL', bind: { port: 9094 }, advertised: { host: 'b.example', port: 9094 } },
      ])
      const certificate = new X509Certificate(node.properties.get('ssl.keystore.certificate.chain') ?? '')
      expect(certificate.checkHost('b.example')).toBe('b.example')
      expect(serviceOf(manifests, 1)).toMatchObject({
        metadata: { annotations: { dns: 'to b.example' } },
        spec: {
          type: 'LoadBalancer',
          loadBalancerSourceRanges: ['10.0.0.0/8'],
          ports: [{ port: 9094, targetPort: 9094 }],
        },
      })
    })

    it.each([
      [NODE_PORTS, 'without authentication'],
      [[...NODE_PORTS, OPEN, 'nodes=5'], 'needs 5 hosts'],
      [[...NODE_PORTS, OPEN, 'processes=auto'], 'set processes to a number'],
      [[...NODE_PORTS, OPEN, 'external.type=LoadBalancer'], 'has a host twice'],
      [[...BALANCERS, OPEN, 'external.hosts={a b,c,d}'], 'hosts'],
    ])('refuses %j', (values, message) => {
      expect(helm('template millrace', values).stderr).toContain(message)
    })
  })

  it('applies a cluster file with a Job', { timeout: 120_000 }, async () => {
    const values = [
      'nodes=1',
      'apply.file=topics:\n  007:\n',
      'apply.files.schemas/a\\.avsc=text',
      'apply.args={--allow,routing}',
    ]
    const manifests = render(...values).filter(({ metadata }) => metadata.name === 'millrace-apply')
    const { spec } = find(manifests, 'Job').spec.template
    const { data } = find(manifests, 'ConfigMap')
    const items = [{ key: 'cluster.yaml' }, { key: Object.keys(data)[1], path: 'schemas/a.avsc' }]
    expect(spec).toMatchObject({ volumes: [{ configMap: { items } }] })

    await using cluster = await createTestCluster({ secured: false })
    const cwd = mkdtempSync(join(directory, 'job-'))
    writeFileSync(join(cwd, 'cluster.yaml'), data['cluster.yaml'] ?? '')
    writeFileSync(join(cwd, 'millrace'), `#!/bin/sh\nexec "${process.execPath}" "${CLI}" "$@"\n`, { mode: 0o755 })
    const [shell = '', ...args] = [...spec.containers[0].command, ...spec.containers[0].args]
    await promisify(execFile)(shell, args, {
      cwd,
      env: { PATH: `${cwd}:${process.env['PATH']}`, MILLRACE_BOOTSTRAP: cluster.bootstrap.join() },
    })
    expect(await cluster.client.admin.describeTopic('007')).toMatchObject({ name: '007' })

    expect(helm('template millrace', [...values, 'security.secret=s']).stderr).toContain('apply.secret')
    const secured = find(render(...values, 'security.secret=s', 'apply.secret=a', 'schemaRegistryPort=8081'), 'Job')
    expect(JSON.stringify(secured)).toMatch(/https:..millrace-0.*admin\.properties.*"secretName":"a"/)
  })

  it.each(['nodes=2', 'settings.node\\.id=7', 'unknown=1'])('refuses %s', (value) => {
    expect(helm('template millrace', [value]).status).not.toBe(0)
  })
})
