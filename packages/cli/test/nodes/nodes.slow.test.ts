import { createClient } from '@millrace/client'
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { once } from 'node:events'
import { freePorts } from '@millrace/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { ended, CLI, runProcess, startProcess } from '../cli-process.ts'
import { run } from '../command.ts'
import { isFree } from '../../../node/testing/src/ports.ts'
import { untilNodesEnded } from '../../src/dev/node-files.ts'
import { freePort, ONLY_NODES } from '../dev-ports.ts'

/** Removes the directory once its nodes have exited, which happens shortly after `millrace dev` is killed. */
async function removeWhenEnded(directory: string): Promise<void> {
  await untilNodesEnded(directory)
  rmSync(directory, { recursive: true, maxRetries: 10 })
}

describe('millrace dev', () => {
  it('prints when it is ready, has records to read, and exits with 0 on Ctrl-C', async () => {
    const port = await freePort()
    const [registryPort, consolePort] = await freePorts(2)
    const others = ['--registry-port', String(registryPort), '--console-port', String(consolePort)]
    const child = startProcess('dev', '--json', '--port', String(port), ...others)
    const [line] = (await once(child.stdout, 'data')) as [Buffer]
    expect(JSON.parse(line.toString())).toMatchObject({
      ready: true,
      bootstrap: `127.0.0.1:${port}`,
      http: [`http://127.0.0.1:${port + 20_000}`],
      peers: [`127.0.0.1:${port + 10_000}`],
      topic: 'hello',
      registry: `http://127.0.0.1:${registryPort}`,
      console: `http://127.0.0.1:${consolePort}`,
    })
    const page = async (): Promise<string> => (await fetch(`http://127.0.0.1:${consolePort}/topics`)).text()
    await expect.poll(page).toContain('href="/topics/hello"')
    expect(await (await fetch(`http://127.0.0.1:${registryPort}/subjects`)).json()).toEqual([])
    const read = await run(['consume', 'hello', '-e', '-b', `127.0.0.1:${port}`])
    expect(read.stdout).toContain('Welcome to Millrace.')
    const end = ended(child)
    child.kill('SIGINT')
    expect((await end).code).toBe(0)
  })

  it("uses only the ports that it is given, and leaves a user's topic empty", async () => {
    const port = await freePort(2)
    const blockers = [port + 10_000, port + 20_000].map((taken) => createServer().listen(taken, '127.0.0.1'))
    await Promise.all(blockers.map((blocker) => once(blocker, 'listening')))
    const [http, peer] = await freePorts(2)
    const others = ['--http-port', String(http), '--peer-port', String(peer)]
    const twice = await run(['dev', '-p', String(port), '-n', '2', '--http-port', String(port + 1)])
    expect(twice).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(`port ${port + 1} is already assigned to another listener`),
    })
    const child = startProcess('dev', '--json', '-p', String(port), '--topic', 'orders', ...ONLY_NODES, ...others)
    const [line] = (await once(child.stdout, 'data')) as [Buffer]
    expect(JSON.parse(line.toString())).toMatchObject({
      topic: 'orders',
      http: [`http://127.0.0.1:${http}`],
      peers: [`127.0.0.1:${peer}`],
    })
    expect(line.toString()).not.toMatch(/registry|console/)
    expect((await fetch(`http://127.0.0.1:${http}/livez`)).status).toBe(200)
    expect((await run(['consume', 'orders', '-e', '-b', `127.0.0.1:${port}`])).stdout).toBe('')
    const end = ended(child)
    child.kill('SIGINT')
    await end
    for (const blocker of blockers) blocker.close()
  })

  it.each([1, 2])(
    'with %i nodes advertises the right address to each client, and takes topics and variables',
    async (nodes) => {
      const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
      const [port, further] = [await freePort(nodes), await freePort(nodes)]
      const [registryPort, consolePort] = await freePorts(2)
      const args = `dev --json -n ${nodes} -p ${port} --registry-port ${registryPort} --console-port ${consolePort} --host 0.0.0.0 --advertise localhost:${further} --topic a --topic b`
      const env = { ...process.env, KAFKA_NUM_PARTITIONS: '5', KAFKA_LISTENERS: 'PLAINTEXT://:1' }
      const file = join(directory, 'address')
      const child = spawn(process.execPath, [CLI, ...args.split(' '), '--advertise-file', file], { env })
      onTestFinished(() => void child.kill())
      const end = ended(child)
      await once(child.stderr, 'data')
      // Advertise an address that the command itself cannot reach, as with a Docker port mapping.
      writeFileSync(file, 'mapped.invalid:500\n')
      const [line] = (await once(child.stdout, 'data')) as [Buffer]
      const bootstrap = ['mapped.invalid:500', 'mapped.invalid:501'].slice(0, nodes).join()
      expect(JSON.parse(line.toString())).toMatchObject({ bootstrap, topics: ['a', 'b'] })

      await using mapped = createClient({ bootstrap: [`127.0.0.1:${port}`] })
      expect((await mapped.admin.describeCluster()).brokers[0]).toMatchObject({ host: 'mapped.invalid', port: 500 })
      await using client = createClient({ bootstrap: [`127.0.0.1:${further}`] })
      await client.producer().send({ topic: 'b', partition: 4, value: 'x' })
      await Promise.all([mapped.close(), client.close()])

      for (const at of [registryPort, consolePort]) {
        const status = async (host: string) => {
          const request = get({ host: '127.0.0.1', port: at, headers: { host, 'accept-language': 'en' }, agent: false })
          return ((await once(request, 'response')) as [IncomingMessage])[0].resume().statusCode
        }
        await expect.poll(() => status('kafka:1234')).toBe(200)
        expect(await status('stranger.example')).toBe(403)
      }
      child.kill('SIGINT')
      expect((await end).stderr).toMatch(
        /environment: .*KAFKA_NUM_PARTITIONS[^]*ignored:[^]*KAFKA_LISTENERS: .*--advertise/,
      )
      rmSync(directory, { recursive: true })
    },
  )

  it('reports a port in use and suggests others, with the command that was used to start it', async () => {
    const port = await freePort(3)
    const blocker = createServer()
    await new Promise<void>((resolve) => blocker.listen(port + 1, '127.0.0.1', resolve))
    const command = ['dev', '-n', '2', '--port', String(port)]
    const message = `Port ${port + 1} on 127.0.0.1 is in use by another process.\nStop that process, or choose other ports: `
    const { code, stderr } = await run(command)
    expect(stderr).toMatch(new RegExp(`^${message}--port \\d+\\n$`))
    expect(code).toBe(1)
    vi.stubEnv('npm_package_name', 'millrace')
    vi.stubEnv('npm_lifecycle_event', 'start')
    expect((await run(command)).stderr).toMatch(new RegExp(`^${message}npm start -- --port \\d+\\n$`))
    vi.unstubAllEnvs()
    const beside = await run(['dev', '--port', String(await freePort()), '--connect', String(port + 1)])
    expect(beside.stderr).toBe(message.replace('other ports: ', 'another port for the REST API: --connect PORT\n'))
    blocker.close()
  })

  it('suggests only ports that exist', async () => {
    const blocker = createServer()
    // A listen error is fine: it means that another program is already blocking the port.
    await new Promise<void>((resolve) => blocker.once('error', () => resolve()).listen(65_535, '127.0.0.1', resolve))
    const { stderr } = await run(['dev', '--port', '65535'])
    expect(Number(/--port (\d+)\n$/.exec(stderr)?.[1])).toBeLessThanOrEqual(65_535)
    blocker.close()
  })

  it('says that a directory has the data of more nodes, and refuses to start too few of them', async () => {
    const data = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
    for (const node of ['n1', 'n2', 'n3']) mkdirSync(join(data, node))
    const refused = await run(['dev', '--port', String(await freePort()), '--data', data])
    expect(refused.stderr).toContain(`${data} has the data of 3 nodes, of which 1 will run.`)
    expect(refused.stderr).toContain('Start all of them: --nodes 3\n')
    expect(refused.code).toBe(1)
    // Two of three controllers are a majority. Node 4 never joined the cluster, so it does not count.
    mkdirSync(join(data, 'n4'))
    writeFileSync(join(data, 'n4', 'meta.properties'), 'version=1\nnode.id=4\n')
    const child = startProcess('dev', '-n', '2', '--port', String(await freePort(2)), '--data', data, ...ONLY_NODES)
    const [line] = (await once(child.stderr, 'data')) as [Buffer]
    expect(line.toString()).toContain(`${data} has the data of 3 nodes, of which 2 will run.`)
    child.kill('SIGKILL')
    await once(child, 'exit')
    await removeWhenEnded(data)
  })

  it('starts again after it was killed, once its nodes have ended', async () => {
    const data = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
    const args = ['dev', '--json', '-n', '2', '--port', String(await freePort(2)), '--data', data, ...ONLY_NODES]
    for (const signal of ['SIGKILL', 'SIGINT'] as const) {
      const child = startProcess(...args)
      const [line] = (await once(child.stdout, 'data')) as [Buffer]
      expect(JSON.parse(line.toString())).toMatchObject({ ready: true })
      child.kill(signal)
      await once(child, 'exit')
    }
    await removeWhenEnded(data)
  })

  it.each([
    ['its terminal is closed', ['SIGHUP'], [0]],
    // Accept either exit code, because the OS may deliver pending signals in any order.
    ['Ctrl-C is followed by another signal', ['SIGINT', 'SIGTERM'], [130, 143]],
    ['it is killed', ['SIGKILL'], [null]],
  ] as const)('leaves no process and no folder behind when %s', async (_, signals, exitCodes) => {
    const child = startProcess('dev', '--json', '-n', '2', '--port', String(await freePort(2)), ...ONLY_NODES)
    const [line] = (await once(child.stdout, 'data')) as [Buffer]
    const { data, bootstrap } = JSON.parse(line.toString()) as { data: string; bootstrap: string }
    expect(existsSync(data)).toBe(true)
    const end = once(child, 'exit')
    for (const signal of signals) child.kill(signal)
    expect(exitCodes).toContain((await end)[0])
    await expect.poll(() => existsSync(data)).toBe(false)
    for (const address of bootstrap.split(','))
      await expect.poll(() => isFree(Number(address.split(':')[1]))).toBe(true)
  })
})

describe('millrace server', () => {
  const settingsOf = (port: number, directory: string): readonly string[] => [
    'process.roles=broker,controller',
    'node.id=1',
    `controller.quorum.voters=1@127.0.0.1:${port + 10_000}`,
    `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 10_000}`,
    'controller.listener.names=CONTROLLER',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    `log.dirs=${join(directory, 'data')}`,
  ]

  it('continues after its terminal was closed if it was started with nohup', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
    const port = await freePort()
    const args = ['server', ...settingsOf(port, directory).flatMap((setting) => ['--override', setting])]
    const child = spawn('nohup', [process.execPath, CLI, ...args], { stdio: ['ignore', 'pipe', 'ignore'] })
    const end = once(child, 'exit')
    child.stdout.resume()
    const client = createClient({ bootstrap: [`127.0.0.1:${port}`] })
    await client.admin.waitForBrokers(1)
    child.kill('SIGHUP')
    await client.admin.createTopic({ name: 'afterwards' })
    await client.close()
    child.kill('SIGTERM')
    expect((await end)[0]).toBe(0)
    rmSync(directory, { recursive: true })
  })

  it('runs a node from a properties file and stops cleanly at SIGTERM', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
    const port = await freePort()
    const file = join(directory, 'server.properties')
    writeFileSync(file, settingsOf(port, directory).join('\n'))
    const child = startProcess('server', '--config', file)
    const end = ended(child)
    const client = createClient({ bootstrap: [`127.0.0.1:${port}`] })
    await client.admin.waitForBrokers(1)
    await client.close()
    vi.stubEnv('MILLRACE_BOOTSTRAP', `127.0.0.1:${await freePort()}`)
    expect(await runProcess(['health', '--config', file])).toMatchObject({ code: 0, stderr: '' })
    vi.unstubAllEnvs()
    child.kill('SIGTERM')
    expect((await end).code).toBe(0)
    rmSync(directory, { recursive: true })
  })

  it('reports all problems in the file with their lines', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-cli-'))
    const file = join(directory, 'server.properties')
    writeFileSync(file, 'process.roles=broker,controller\nnode.id=many\nno.such.key=1\n')
    const { code, stderr } = await run(['server', '--config', file])
    rmSync(directory, { recursive: true })
    expect(stderr).toContain(`${file}:2: `)
    expect(stderr).toContain(`${file}:3: `)
    expect(code).toBe(1)
  })

  it('fails if the file does not exist', async () => {
    expect((await run(['server'])).code).toBe(2)
    const missing = await run(['server', '--config', '/nowhere/server.properties'])
    expect(missing.stderr).toContain('/nowhere/server.properties cannot be read')
    expect(missing.code).toBe(1)
  })
})
