# dkvctl, the command-line client.
