// Runs the test servers as containers, using Testcontainers.
import { spawnSync } from 'node:child_process'
import { findImage } from './images.ts'
import { SERVER_NAMES, type ServerName, type TestServer } from './test-server.ts'

const HOST = '127.0.0.1'
const START_MS = 180_000

/** Whether a container engine is running and has all images, so that no test has to wait for a download. */
export function hasImages(): boolean {
  const names = SERVER_NAMES.map((name) => findImage(name).name)
  return spawnSync('docker', ['image', 'inspect', ...names], { stdio: 'ignore', timeout: 60_000 }).status === 0
}

export async function startContainer(
  name: ServerName,
  port: number,
  options: readonly string[] = [],
): Promise<TestServer> {
  // Import lazily, because many tests use this package only for its certificates.
  const { GenericContainer, getContainerRuntimeClient, Wait } = await import('testcontainers')
  const image = findImage(name)
  // Bind to loopback by hand: Testcontainers publishes ports on all interfaces and has no option to change that.
  class LoopbackContainer extends GenericContainer {
    protected override async beforeContainerCreated(): Promise<void> {
      this.hostConfig.PortBindings = { [`${image.port}/tcp`]: [{ HostIp: HOST, HostPort: String(port) }] }
    }
  }
  const container = new LoopbackContainer(image.name)
    .withExposedPorts(image.port)
    .withEnvironment(image.environment)
    .withCopyFilesToContainer((image.files ?? []).map((file) => ({ ...file, mode: 0o644 })))
    .withWaitStrategy(Wait.forSuccessfulCommand(image.probe))
    .withStartupTimeout(START_MS)
  if (image.command !== undefined) container.withCommand([...image.command, ...options])
  const started = await container.start()
  const handle = (await getContainerRuntimeClient()).container.getById(started.getId())
  const isRunning = async (): Promise<boolean> => (await handle.inspect()).State.Running
  const kill = async (): Promise<void> => {
    if (!(await isRunning())) return
    await handle.kill()
    await handle.wait()
  }
  return {
    settings: { HOST, PORT: String(port), ...image.settings(`${HOST}:${port}`) },
    kill,
    start: async () => {
      if (!(await isRunning())) await started.restart()
    },
    [Symbol.asyncDispose]: async () => void (await started.stop()),
  }
}
