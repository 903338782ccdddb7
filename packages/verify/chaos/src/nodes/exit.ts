// Cleans up the resources of an environment if the process exits without closing it.
const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const

const open = new Set<() => void>()

function removeAll(): void {
  for (const remove of open) remove()
  open.clear()
}

function onSignal(signal: NodeJS.Signals): void {
  // If the application has its own handler for this signal, that handler is responsible for closing the environment or
  // exiting.
  if (process.listeners(signal).some((listener) => listener !== onSignal)) return
  removeAll()
  process.off(signal, onSignal)
  process.kill(process.pid, signal)
}

/**
 * Calls `remove` when this process exits or is terminated by a signal. `remove` must be synchronous. Returns a function
 * that unregisters it.
 */
export function onExit(remove: () => void): () => void {
  if (open.size === 0) {
    process.on('exit', removeAll)
    for (const signal of SIGNALS) process.on(signal, onSignal)
  }
  open.add(remove)
  return () => {
    if (!open.delete(remove) || open.size > 0) return
    process.off('exit', removeAll)
    for (const signal of SIGNALS) process.off(signal, onSignal)
  }
}
