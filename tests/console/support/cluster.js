// A cluster of `taffrail up` on free ports, in a temporary directory.
import {spawn} from 'node:child_process';
import {once} from 'node:events';
import {mkdtempSync, readFileSync, rmSync, writeFileSync} from 'node:fs';
import {tmpdir} from 'node:os';
import {join} from 'node:path';
import {setTimeout as sleep} from 'node:timers/promises';

/** @typedef {import('node:child_process').ChildProcess} ChildProcess */
/** @typedef {{secure?: boolean, nodes?: number, args?: string[]}} ClusterOptions */

/**
 * Repeats `attempt` until it returns something true without throwing, and returns that.
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} attempt
 * @returns {Promise<NonNullable<T>>}
 */
export async function eventually(what, attempt) {
  for (const deadline = Date.now() + 60_000; ; await sleep(100)) {
    let cause;
    try {
      const result = await attempt();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`This did not happen within a minute: ${what}`, {cause});
  }
}

/**
 * Ends a process, and waits for it.
 * @param {ChildProcess} child
 */
export async function end(child) {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGTERM');
  await once(child, 'exit');
}

/**
 * Collects the output of a server until it matches `pattern`.
 * @param {ChildProcess} child
 * @param {RegExp} pattern
 * @returns {Promise<string>}
 */
function outputUntil(child, pattern) {
  return new Promise((resolve, reject) => {
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', (data) => pattern.test(output += data) && resolve(output));
    child.on('error', reject).on('exit', () => reject(new Error(`${child.spawnargs.join(' ')} exited:\n${output}`)));
  });
}

/**
 * Makes a server listen on loopback until the tests end.
 * @param {import('node:net').Server} server
 */
export async function portOf(server) {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return /** @type {import('node:net').AddressInfo} */ (server.address()).port;
}

export class Cluster {
  directory = mkdtempSync(join(tmpdir(), 'taffrail-console-'));
  /** The gateway, as "http://127.0.0.1:PORT". It runs beside broker 1, so stop only the others. */
  url = '';
  /** What `taffrail up` printed. */
  output = '';
  /** The login of a secure cluster. */
  admin = {user: 'admin', password: ''};
  /** @type {Map<number, {pid: number, address: string}>} */
  brokers = new Map();
  /** @type {ChildProcess[]} */
  children = [];
  /** @type {Map<number, 'SIGKILL' | 'SIGSTOP'>} */
  stopped = new Map();
  /** @type {string[]} */
  connection = [];

  /** @param {string} program */
  constructor(program) {
    this.program = program;
  }

  /** @param {ClusterOptions} options */
  async start({secure = false, nodes = 3, args = []}) {
    const up = this.spawn(['up', '--port', '0', '--data', this.directory, '--nodes', String(nodes), ...(secure ? ['--secure'] : []), ...args]);
    this.output = await outputUntil(up, /Ctrl-C/);
    this.url = /^http +(\S+)/m.exec(this.output)?.[1] ?? '';
    for (const [, id, pid, address] of this.output.matchAll(/^ *(\d+) +(\d+) +(127\S+)/gm)) this.brokers.set(Number(id), {pid: Number(pid), address});
    const properties = join(this.directory, 'client.properties');
    this.connection = secure ? ['--command-config', properties] : ['-b', this.brokers.get(1)?.address ?? ''];
    if (secure) this.admin.password = /password="(.*?)"/.exec(readFileSync(properties, 'utf8'))?.[1] ?? '';
  }

  /**
   * Starts the program with exactly these arguments. It is ended with the cluster at the latest.
   * @param {string[]} args
   */
  spawn(args) {
    const child = spawn(this.program, args);
    this.children.push(child);
    return child;
  }

  /**
   * Starts a command against this cluster that keeps running, such as a consumer. End it with end().
   * @param {string[]} args
   */
  background(args) {
    const child = this.spawn([args[0], ...this.connection, ...args.slice(1)]);
    child.stdout.resume();
    child.stderr.resume();
    return child;
  }

  /**
   * Runs a command against this cluster, and returns its output: `run(['produce', 'a'], 'one\ntwo\n')`.
   * It throws unless the exit code is 0.
   * @param {string[]} args
   * @param {string | Uint8Array} [input]
   */
  async run(args, input = '') {
    const child = this.background(args);
    let [output, errors] = ['', ''];
    child.stdout.setEncoding('utf8').on('data', (data) => (output += data));
    child.stderr.on('data', (data) => (errors += data));
    child.stdin.on('error', () => {}).end(input);
    const [code] = await once(child, 'close');
    if (code !== 0) throw new Error(`taffrail ${args.join(' ')} exited with ${code}: ${errors}${output}`);
    return output;
  }

  /**
   * Starts a further gateway, and returns its address.
   * @param {string[]} args
   */
  async gateway(args) {
    const child = this.background(['gateway', '--bind', '127.0.0.1:0', ...args]);
    const address = /https?:\/\/127\.0\.0\.1:\d+/;
    return {child, url: address.exec(await outputUntil(child, address))?.[0] ?? ''};
  }

  /**
   * Kills a broker, or with 'SIGSTOP' makes it silent. It is started again when the test ends.
   * @param {number} id
   * @param {'SIGKILL' | 'SIGSTOP'} [signal]
   */
  stopBroker(id, signal = 'SIGKILL') {
    const broker = this.brokers.get(id);
    if (!broker) throw new Error(`There is no broker ${id}.`);
    process.kill(broker.pid, signal);
    this.stopped.set(id, signal);
  }

  /**
   * Returns when the cluster is healthy again, or when other brokers are still stopped.
   * @param {number} id
   */
  async startBroker(id) {
    const broker = this.brokers.get(id);
    if (!broker || !this.stopped.has(id)) throw new Error(`Broker ${id} is not stopped.`);
    if (this.stopped.get(id) === 'SIGSTOP') {
      process.kill(broker.pid, 'SIGCONT');
    } else {
      const child = this.spawn(['serve', '--config', join(this.directory, `node-${id}`, 'node.toml'), '--stop-with-input']);
      child.stdout.resume();
      child.stderr.resume();
      broker.pid = child.pid ?? NaN;
    }
    this.stopped.delete(id);
    if (this.stopped.size === 0) await eventually('the cluster is healthy', () => this.run(['cluster', 'health']));
  }

  /**
   * Restarts the only node with further sections in its configuration.
   * @param {string} sections
   */
  async restartWith(sections) {
    await Promise.all(this.children.map(end));
    const [first, changed] = ['node.toml', 'changed.toml'].map((name) => join(this.directory, 'node-1', name));
    writeFileSync(changed, `${readFileSync(first, 'utf8')}\n${sections}\n`);
    await outputUntil(this.spawn(['serve', '--config', changed, '--stop-with-input']), /the console at/);
  }

  async stop() {
    for (const [id, {pid}] of this.brokers) if (this.stopped.get(id) === 'SIGSTOP') process.kill(pid, 'SIGCONT');
    await Promise.all(this.children.map(end));
    rmSync(this.directory, {recursive: true, force: true});
  }
}
