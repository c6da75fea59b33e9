dkvctl completion fish | source
