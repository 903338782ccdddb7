// Loaded before a program that a test starts (`node --import`), so that the program cannot outlive the test.
process.once('disconnect', () => process.exit())
// Without this, the `disconnect` listener would keep the program running.
process.channel?.unref()
