/**
 * Runs a callback of the node. An error that it throws becomes an uncaught exception, because the
 * promises and event handlers of the transport would treat it as a failure of the stream.
 */
export function runCallback(callback: () => void): void {
  try {
    callback()
  } catch (error) {
    process.nextTick(() => {
      throw error
    })
  }
}
